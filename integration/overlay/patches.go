package overlay

import (
	_ "embed" // for the file that is added to the runtime
	"slices"
)

//go:embed runtime.go.txt
var runtimeAddition string

const mapsAddition = `package maps

import (
	"internal/abi"
	"unsafe"
)

var SimPointerHash func(*abi.Type, unsafe.Pointer, uintptr) uintptr

func simHash(typ *abi.MapType, key unsafe.Pointer, seed uintptr) uintptr {
	if SimPointerHash != nil && typ.Key.Pointers() && typ.Key.Kind() != abi.String {
		return SimPointerHash(typ.Key, key, seed)
	}
	return typ.Hasher(key, seed)
}

// simKey returns a fixed word with well-mixed bits.
func simKey(i int) uint64 {
	x := uint64(i+1) * 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	return x ^ x>>27
}

//go:linkname simOrder runtime.simOrder
func simOrder() uint64
`

const syncAddition = `package sync

import _ "unsafe"

//go:linkname simYield runtime.simYield
func simYield()
`

const sysrandAddition = `package sysrand

import _ "unsafe"

//go:linkname simRead runtime.simRead
func simRead([]byte) bool
`

// additions are the new files, by their path below GOROOT/src.
func additions() map[string]string {
	return map[string]string{
		"runtime/simulation.go":                 runtimeAddition,
		"internal/runtime/maps/simulation.go":   mapsAddition,
		"sync/simulation.go":                    syncAddition,
		"crypto/internal/sysrand/simulation.go": sysrandAddition,
	}
}

// edit replaces a text that must occur in a file exactly count times.
type edit struct {
	file, text, replacement string
	count                   int
}

func replace(file, text, replacement string) edit { return edit{file, text, replacement, 1} }
func before(file, text, code string) edit         { return replace(file, text, code+"\n"+text) }
func after(file, text, code string) edit          { return replace(file, text, text+"\n"+code) }

func edits() []edit {
	return slices.Concat(schedulerEdits(), randomEdits(), memoryEdits(), machineEdits(), []edit{dialEdit()})
}

// machineEdits hide where the program runs. Nodes send their host name and the absolute paths of their log directories.
func machineEdits() []edit {
	const simulated = `if Getenv("FIRN_SCHEDULE") != "" `
	return []edit{
		after("os/sys.go", "func Hostname() (name string, err error) {", simulated+`{ return "simulation", nil }`),
		after("os/getwd.go", "func Getwd() (dir string, err error) {", simulated+`{ return "/simulation", nil }`),
	}
}

// dialEdit lets a program replace all connections of net.Dialer by setting net.DefaultResolver.Dial. The commands of
// cmd/firn then run on a simulated network.
func dialEdit() edit {
	return after("net/dial.go",
		"func (d *Dialer) DialContext(ctx context.Context, network, address string) (Conn, error) {",
		"if dial := DefaultResolver.Dial; dial != nil { return dial(ctx, network, address) }")
}

// schedulerEdits make the goroutines of a bubble take turns on one processor.
func schedulerEdits() []edit {
	const proc, synctest, debug = "runtime/proc.go", "runtime/synctest.go", "runtime/debug.go"
	return []edit{
		after(proc, "\tgoenvs()", "simInit()"),
		before(proc, "\tif procresize(procs) != nil {", "if sim.on != 0 { procs, sched.customGOMAXPROCS = 1, true }"),
		after(debug, "func GOMAXPROCS(n int) int {", "if sim.on != 0 { return 1 }"),
		after(debug, "func SetDefaultGOMAXPROCS() {", "if sim.on != 0 { return }"),
		after(debug, "func NumCPU() int {", "if sim.on != 0 { return 1 }"),

		after(proc, "func runqput(pp *p, gp *g, next bool) {", "if simPut(gp, next) { return }"),
		before(proc, "\t// Poll network.\n", "if gp := simTake(); gp != nil { return gp, false, false }"),
		after(proc, "func park_m(gp *g) {", "hadTurn := simPark(gp)"),
		before(proc, "\t\t\texecute(gp, true) // Schedule it back, never returns.", "if hadTurn { sim.turn.set(gp) }"),
		after(proc, "func goexit0(gp *g) {", "simRelease(gp)"),
		after(proc, "func gosched_m(gp *g) {", "if gp.bubble != nil { simRelease(gp) }"),
		replace(proc,
			"} else {\n\t\tlock(&sched.lock)\n\t\tglobrunqput(gp)\n\t\tunlock(&sched.lock)\n\t}\n\n\tif mainStarted",
			"} else if !simPut(gp, false) {\nlock(&sched.lock)\nglobrunqput(gp)\nunlock(&sched.lock)\n}\nif mainStarted"),
		after("runtime/coro.go", "func coroswitch_m(gp *g) {", "hadTurn := simRelease(gp)"),
		before("runtime/coro.go", "\t// Switch to gnext. Does not return.", "if hadTurn { sim.turn.set(gnext) }"),
		after(synctest, "\tgp.bubble = bubble\n\tdefer func() {", "simRelease(gp)"),
		before(synctest, "\t// This is newproc, but also records the new g in bubble.main.", "simEnter(gp)"),
		before("runtime/mgc.go", "\tn := work.cycles.Load()\n\tgcWaitOnMark(n)",
			"if gp := getg(); sim.on != 0 { bubble := gp.bubble; gp.bubble = nil; defer func() { gp.bubble = bubble }() }"),

		after("sync/mutex.go", "func (m *Mutex) Lock() {", "simYield()"),
		after("sync/rwmutex.go", "func (rw *RWMutex) RLock() {", "simYield()"),
		after("runtime/sema.go", "func internal_sync_nanotime() int64 {",
			"if b := getg().bubble; b != nil && sim.on&simMutexes != 0 { return b.now }"),

		// Packages that note when they were initialized see a time shortly before that of a bubble.
		before(proc, "\tmainInitDone.Store(true)", "sim.started = true"),
		after("runtime/time.go", "func time_runtimeNow() (sec int64, nsec int32, mono int64) {",
			"if sim.on != 0 && !sim.started { return 946684800 - 1, 0, nanotime() }"),
	}
}

// randomEdits derive all randomness from the seed. What is left for runtime.rand are the seeds of hash tables.
func randomEdits() []edit {
	const random, linked = "runtime/rand.go", "//go:linkname runtime_rand runtime."
	const hashKeys = "internal/runtime/maps/runtime_alg.go"
	return []edit{
		after(random, "func rand() uint64 {", "if sim.on&simRandom != 0 { return 0x2545f4914f6cdd1d }"),
		replace(random, "uint64(uint32(rand())) * uint64(n)", "uint64(uint32(simUserRand())) * uint64(n)"),
		after(random, "func legacy_fastrand() uint32 {", "if sim.on != 0 { return uint32(simUserRand()) }"),
		after(random, "func legacy_fastrand64() uint64 {", "if sim.on != 0 { return simUserRand() }"),
		replace("math/rand/rand.go", linked+"rand\n", linked+"simUserRand\n"),
		replace("math/rand/v2/rand.go", linked+"rand\n", linked+"simUserRand\n"),
		replace("os/tempfile.go", linked+"rand\n", linked+"simUserRand\n"),
		after("crypto/internal/sysrand/rand.go", "func Read(b []byte) {", "if simRead(b) { return }"),
		replace("runtime/select.go", "cheaprandn(uint32(norder + 1))", "uint32(uint64(simCheap()) * uint64(norder+1) >> 32)"),
		replace("runtime/time.go", "t.rand = cheaprand()", "t.rand = simCheap()"),
		{"internal/runtime/maps/table.go", "Offset = rand()", "Offset = simOrder()", 2},
		// The keys of the hash functions are chosen before the environment is read.
		replace(hashKeys, "hashkey[i] = uintptr(bootstrapRand())", "hashkey[i] = uintptr(simKey(i))"),
		replace(hashKeys, "\tkey[i] = bootstrapRand()", "key[i] = simKey(i)"),
	}
}

// memoryEdits hide addresses and the collector from the program.
func memoryEdits() []edit {
	hashes := func(file string, count int) edit {
		return edit{"internal/runtime/maps/" + file, "typ.Hasher(", "simHash(typ, ", count}
	}
	// The functions for keys of one word, which include pointers, hash them without the map's Hasher.
	word := func(bits, key string, count int) edit {
		text := "hash = memHash" + bits + "Fallback(" + key + ", m.seed)\n\t}"
		return edit{"internal/runtime/maps/runtime_fast" + bits + ".go", text, text +
			"\nif k := key; typ.Key.Pointers() { hash = simHash(typ, abi.NoEscape(unsafe.Pointer(&k)), m.seed) }", count}
	}
	return []edit{
		hashes("map.go", 5), hashes("table.go", 4), hashes("runtime.go", 2),
		word("32", "key", 2), word("32", "uint32((uintptr)(key))", 1),
		word("64", "key", 2), word("64", "uint64((uintptr)(key))", 1),
		after("hash/maphash/maphash.go", "\thasher := (*abi.MapType)(unsafe.Pointer(mTyp)).Hasher",
			"if hash := maps.SimPointerHash; hash != nil {\n"+
				"hasher = func(key unsafe.Pointer, seed uintptr) uintptr { return hash(abi.TypeFor[T](), key, seed) }\n}"),
		replace("runtime/mheap.go", "case _KindSpecialBubble:", "case _KindSpecialBubble, simSpecialKind:"),

		// select handles its channels in the order of their addresses, which also decides the order of their timers.
		after("runtime/chan.go", "\tbubble   *synctestBubble", "serial uintptr"),
		after("runtime/chan.go", "\tc.dataqsiz = uint(size)",
			"if sim.on&simChannels != 0 { sim.channels++; c.serial = sim.channels }"),
		after("runtime/select.go", "func (c *hchan) sortkey() uintptr {", "if c.serial != 0 { return c.serial }"),

		replace("runtime/mgc.go", "if poolcleanup != nil {", "if poolcleanup != nil && sim.on&simPools == 0 {"),
		after("runtime/synctest.go", "\t\tbubble.now = next", "simAdvance(next)"),
		after("runtime/mfinal.go", "func SetFinalizer(obj any, finalizer any) {", "if sim.on&simFinalizers != 0 { return }"),
		after("runtime/mcleanup.go", "cleanup func(S), arg S) Cleanup {",
			"if sim.on&simFinalizers != 0 { return Cleanup{} }"),
	}
}
