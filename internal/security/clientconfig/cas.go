package clientconfig

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// readCAs reads ssl.ca.location: a file, or a directory of PEM files. If `openssl rehash` has prepared the directory,
// only the files with hashed names are read, as in librdkafka.
func readCAs(location string) ([]byte, error) {
	if info, err := os.Stat(location); err != nil || !info.IsDir() {
		return readFile(location)
	}
	entries, err := os.ReadDir(location)
	if err != nil {
		return nil, err
	}
	hashed := regexp.MustCompile(`^[0-9a-f]{8}\.[0-9]+$`)
	rehashed := slices.ContainsFunc(entries, func(entry fs.DirEntry) bool { return hashed.MatchString(entry.Name()) })
	var all []byte
	for _, entry := range entries {
		file := filepath.Join(location, entry.Name())
		if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || info.Size() > maxFileBytes ||
			rehashed && !hashed.MatchString(entry.Name()) {
			continue
		}
		data, err := readFile(file)
		// Skip files that lack read permission, such as a private key in the same directory.
		if err != nil && !errors.Is(err, fs.ErrPermission) {
			return nil, err
		}
		if bytes.Contains(data, []byte("-----BEGIN CERTIFICATE-----")) {
			all = append(append(all, data...), '\n')
		}
		if len(all) > maxFileBytes {
			return nil, fmt.Errorf("%s has more than %d bytes of certificates", location, maxFileBytes)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("the directory %s has no readable PEM file with a certificate", location)
	}
	return all, nil
}
