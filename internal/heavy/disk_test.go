package heavy

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/vfs"
)

// besideLive is a budget that has just seen a live request.
func besideLive() *Budget {
	machine := InMemory()
	machine.Processors = 1
	b := New(machine)
	b.BeginLive(1)
	b.EndLive()
	return b
}

func noise(size int) []byte {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func TestAFileInStepsHasTheSameBytesAndTheSameEnd(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	synctest.Test(t, func(t *testing.T) {
		b, content := besideLive(), noise(3*diskStep+77)
		fsys := b.FS(vfs.OS())
		file, err := fsys.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if n, err := file.WriteAt(content, 9); n != len(content) || err != nil {
			t.Fatal(n, err)
		}
		if err := fsys.Remove(name); err != nil { // who has it open reads on, from the disk
			t.Fatal(err)
		}
		got := make([]byte, len(content)+1)
		if n, err := file.ReadAt(got, 9); err != io.EOF || !bytes.Equal(got[:n], content) {
			t.Errorf("%d bytes of %d, %v", n, len(content), err)
		}
		if _, err := fsys.Open(name); err == nil {
			t.Error("the file is still there")
		}
	})
}

// farFile has nothing in memory, and takes some time for each read.
type farFile struct {
	vfs.File
	size  int64
	takes time.Duration
	name  string
}

func (f farFile) Name() string { return f.name }

func (farFile) ReadResident([]byte, int64) (int, error) { return 0, vfs.ErrNotResident }

func (farFile) Resident(int64, int64) bool { return false }

func (f farFile) ReadAt(p []byte, off int64) (int, error) {
	time.Sleep(f.takes)
	if left := int(f.size - off); left < len(p) {
		return left, io.EOF
	}
	return len(p), nil
}

func TestBesideLiveTrafficStepsTakeTurnsAtTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		four := func(b *Budget, takes time.Duration) time.Duration {
			began, file := time.Now(), farFile{size: 100, takes: takes}
			var readers sync.WaitGroup
			for range 2 {
				readers.Go(func() { b.Load(vfs.NewRegion(b.File(file), 0, 100, nil)) })
				readers.Go(func() { b.File(file).ReadAt(make([]byte, 100), 0) })
			}
			readers.Wait()
			return time.Since(began)
		}
		if took := four(New(InMemory()), time.Millisecond); took != time.Millisecond {
			t.Errorf("alone they take %v", took)
		}
		if took := four(besideLive(), time.Millisecond); took != 4*time.Millisecond {
			t.Errorf("beside live traffic they take %v", took)
		}
		if took := four(besideLive(), time.Minute); took != time.Minute+diskTurnTimeout {
			t.Errorf("behind a disk that hangs they take %v", took)
		}
	})
}

func TestEachDiskHasItsOwnTurns(t *testing.T) {
	for _, test := range []struct {
		name  string
		steps int
		files []string
		turns int
	}{
		{"three disks work at once", 1, []string{"/a/t-0/log", "/b/t-1/log", "c/t-2/log"}, 1},
		{"an idle disk lends no turn", 1, []string{"/b/t-0/log", "/b/t-1/log", "/b/t-2/log"}, 3},
		{"other files share the first disk", 1, []string{"/a/t-0/log", "/cache/1", "/bb/1"}, 3},
		{"a disk takes two steps", 2, []string{"/b/1", "/b/2", "/b/3", "/b/4"}, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			machine := InMemory()
			machine.Disks, machine.DiskSteps = []string{"/a", "/b/", "./c"}, test.steps
			b, began := New(machine), time.Now()
			b.BeginLive(1)
			b.EndLive()
			var readers sync.WaitGroup
			for _, name := range test.files {
				readers.Go(func() { b.File(farFile{size: 1, takes: time.Millisecond, name: name}).ReadAt([]byte{0}, 0) })
			}
			readers.Wait()
			if time.Since(began) != time.Duration(test.turns)*time.Millisecond {
				t.Errorf("%s: the reads took %v, want %d ms", test.name, time.Since(began), test.turns)
			}
		})
	}
}

// Somebody else keeps the disk, so each visit to it shows as a wait.
func TestBesideLiveTrafficEachFullStepOfAWriteGoesToTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, err := vfs.OS().Create(filepath.Join(t.TempDir(), "file"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		visits := func(b *Budget, position int64) bool {
			b.disks[0].steps <- struct{}{}
			began := time.Now()
			if _, err := b.File(file).WriteAt([]byte{1}, position); err != nil {
				t.Fatal(err)
			}
			return time.Since(began) >= diskTurnTimeout
		}
		for position, want := range map[int64]bool{diskStep - 2: false, diskStep - 1: true, diskStep: false, 2*diskStep - 1: true} {
			if got := visits(besideLive(), position); got != want {
				t.Errorf("byte %d goes to the disk: %v", position, got)
			}
		}
	})
}

func TestLoadTellsOfAFileThatIsTooShort(t *testing.T) {
	for _, b := range []*Budget{nil, New(InMemory())} {
		if err := b.Load(vfs.NewRegion(farFile{size: loadStep + 5}, 0, loadStep+6, nil)); err != io.ErrUnexpectedEOF {
			t.Error(err)
		}
	}
}

func TestAConnectionGoesInSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		stepped, content := besideLive().Conn(near), noise(2*smallStep+1)
		for _, way := range [][2]net.Conn{{stepped, far}, {far, stepped}} {
			go way[0].Write(content)
			got := make([]byte, len(content))
			first, _ := way[1].Read(got)
			io.ReadFull(way[1], got[first:])
			if first != smallStep || !bytes.Equal(got, content) {
				t.Errorf("the first step has %d bytes, or the bytes differ", first)
			}
		}
	})
}
