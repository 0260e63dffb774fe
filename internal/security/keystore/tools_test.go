//go:build integration

package keystore

import (
	"bytes"
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// workshop is a directory with a CA (ca.pem) and a key (key.pem) with its certificate (n.pem), made by OpenSSL.
type workshop struct {
	t   *testing.T
	dir string
}

func newWorkshop(t *testing.T) workshop {
	for _, program := range []string{"openssl", "keytool"} {
		if _, err := exec.LookPath(program); err != nil && os.Getenv("FIRN_CI") == "1" {
			t.Fatal(err)
		} else if err != nil {
			t.Skip(err)
		}
	}
	w := workshop{t, t.TempDir()}
	w.newCA("ca", "prime256v1", "1")
	w.run("openssl req -newkey rsa:2048 -nodes -keyout key.pem -subj /CN=n -out n.csr")
	w.run("openssl x509 -req -in n.csr -CA ca.pem -CAkey ca.key -set_serial 2 -out n.pem")
	return w
}

func (w workshop) newCA(name, curve, serial string) {
	w.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:" + curve + " -nodes -keyout " + name + ".key -subj /CN=" +
		name + " -set_serial " + serial + " -out " + name + ".pem")
}

func (w workshop) run(line string) {
	w.t.Helper()
	words := strings.Fields(line)
	command := exec.Command(words[0], words[1:]...)
	command.Dir, command.Env = w.dir, append(os.Environ(), "LC_ALL=C.UTF-8", "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1")
	if output, err := command.CombinedOutput(); err != nil {
		w.t.Fatalf("%s: %v\n%s", line, err, output)
	}
}

func (w workshop) path(name string) string { return filepath.Join(w.dir, name) }

func (w workshop) read(name string) string { return string(must(os.ReadFile(w.path(name)))) }

// trustedBy lists the sorted subjects that a store trusts.
func trustedBy(s *Store) string {
	var subjects []string
	for der := range s.current.Load().trusted.roots {
		subjects = append(subjects, Subject(must(Certificates([]byte(der), ""))[0]))
	}
	slices.Sort(subjects)
	return strings.Join(subjects, " ")
}

const exportPKCS12 = "openssl pkcs12 -export -inkey key.pem -in n.pem -certfile ca.pem -name n -out n.p12 "

func TestEncryptedPEMKeysOfOpenSSL(t *testing.T) {
	w := newWorkshop(t)
	const legacy = " -provider legacy -provider default"
	for _, how := range []string{
		"pkcs8 -topk8 -v1 PBE-SHA1-3DES", "pkcs8 -topk8 -v1 PBE-SHA1-2DES", "pkcs8 -topk8 -v2 des3",
		"pkcs8 -topk8 -v2 aes-128-cbc -v2prf hmacWithSHA512", "pkcs8 -topk8 -v1 PBE-MD5-DES" + legacy,
		"pkcs8 -topk8 -v1 PBE-SHA1-DES" + legacy, "pkcs8 -topk8 -v1 PBE-SHA1-RC2-128" + legacy,
		"rsa -traditional -des3", "rsa -traditional -aes256",
	} {
		w.run("openssl " + how + " -in key.pem -passout pass:hush-ä -out encrypted.pem")
		for _, key := range []string{w.read("encrypted.pem"), strings.ReplaceAll(w.read("encrypted.pem"), "\n", "")} {
			for password, rejection := range map[string]string{"hush-ä": "", "hush": "ssl.key.password does not decrypt it"} {
				_, err := open("keystore.key", key, "keystore.certificate.chain", w.read("n.pem"), "key.password", password)
				if !fits(err, rejection) {
					t.Errorf("%s with %s: %v", how, password, err)
				}
			}
		}
	}
	w.run("openssl pkcs8 -topk8 -scrypt -in key.pem -passout pass:hush -out encrypted.pem")
	if _, err := open("keystore.key", w.read("encrypted.pem"), "key.password", "hush"); !fits(err, "openssl pkcs8") {
		t.Errorf("scrypt: %v", err)
	}
}

func TestPKCS12OfOpenSSL(t *testing.T) {
	w := newWorkshop(t)
	for _, how := range []string{
		"", "-nomac", "-nomac -certpbe aes-256-cbc", "-macalg sha384", "-macalg sha224", "-macalg sha512-256", "-legacy",
		"-keypbe des-ede3-cbc -certpbe des-ede3-cbc", "-keypbe NONE -certpbe NONE", "-nomaciter -noiter",
	} {
		for _, password := range []string{"hush", "hush-ä€", ""} {
			w.run(exportPKCS12 + how + " -passout pass:" + password)
			s, err := open("keystore.location", w.path("n.p12"), "keystore.password", password)
			if err != nil || len(s.current.Load().own.Certificate) != 2 {
				t.Errorf("%q with %q: %v", how, password, err)
			}
			if _, err := open("keystore.location", w.path("n.p12"), "keystore.password", "other"); !fits(err, "password") {
				t.Errorf("%q with a wrong password: %v", how, err)
			}
		}
	}
}

func TestOneStoreHasKeyAndCAs(t *testing.T) {
	w := newWorkshop(t)
	both := func(name, password, want string) {
		t.Helper()
		s, err := open("keystore.location", w.path(name), "keystore.password", password,
			"truststore.location", w.path(name), "truststore.password", password)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if own, trusted := Subject(s.Certificate()), trustedBy(s); own != "CN=n" || trusted != want {
			t.Errorf("%s: the key of %s, and trusts %s", name, own, trusted)
		}
	}
	w.run(exportPKCS12 + "-passout pass:hush-hush")
	both("n.p12", "hush-hush", "CN=n") // Java does not trust the rest of a key's chain
	w.run("keytool -importcert -noprompt -alias ca -file ca.pem -keystore n.p12 -storepass hush-hush")
	both("n.p12", "hush-hush", "CN=ca CN=n")
	w.run("keytool -genkeypair -keyalg EC -alias z -dname CN=z -keystore n.p12 -storepass hush-hush")
	both("n.p12", "hush-hush", "CN=ca CN=n CN=z")
	const password = "hush-ä€"
	w.run("keytool -importkeystore -srckeystore n.p12 -srcstorepass hush-hush -destkeystore n.jks -deststoretype JKS " +
		"-srcalias n -deststorepass " + password + " -destkeypass " + password)
	both("n.jks", password, "CN=n")

	w.run("openssl pkcs12 -export -nokeys -in ca.pem -out ca.p12 -passout pass:hush")
	if _, err := open("truststore.location", w.path("ca.p12"), "truststore.password", "hush"); !fits(err, "as a PEM file") {
		t.Errorf("a store in which Java finds nothing: %v", err)
	}
}

func TestUnusualCAsDoNotSpoilATrustStore(t *testing.T) {
	w := newWorkshop(t)
	w.newCA("negative", "prime256v1", "-5")
	w.newCA("brainpool", "brainpoolP256r1", "1")
	w.run("openssl x509 -req -in n.csr -CA negative.pem -CAkey negative.key -set_serial 2 -out signed.pem")
	signed := must(Certificates([]byte(w.read("signed.pem")), ""))[0]
	for _, name := range []string{"ca", "negative"} {
		w.run("keytool -importcert -noprompt -alias " + name + " -file " + name + ".pem -keystore cas.p12 -storepass hush-hush")
	}
	for name, pairs := range map[string][]string{
		"PEM":    {"truststore.certificates", w.read("brainpool.pem") + w.read("negative.pem") + w.read("ca.pem")},
		"PKCS12": {"truststore.location", w.path("cas.p12"), "truststore.password", "hush-hush"},
	} {
		s, err := open(pairs...)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		chains, err := signed.Verify(x509.VerifyOptions{Roots: s.current.Load().trusted.pool})
		if err != nil || trustedBy(s) != "CN=ca CN=negative" {
			t.Fatalf("%s trusts %s: %v", name, trustedBy(s), err)
		}
		w.run("openssl x509 -in negative.pem -outform DER -out negative.der")
		if root := chains[0][1]; !bytes.Equal(root.Raw, []byte(w.read("negative.der"))) || root.SerialNumber.Int64() != -5 {
			t.Errorf("%s: the certificate has changed; its serial number is %v", name, root.SerialNumber)
		}
	}
	if _, err := open("truststore.certificates", w.read("brainpool.pem")); !fits(err, "CN=brainpool cannot be used") {
		t.Errorf("no usable CA: %v", err)
	}
}
