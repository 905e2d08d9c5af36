package testenv

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
)

// programsVariable names a folder that has cellserver and cellgate already, so that the tests of
// several packages share one build.
const programsVariable = "CELLSERVER_PROGRAMS"

// prebuilt is read before Main sets the variable, so a program that Main leaves out is built on demand.
var prebuilt = os.Getenv(programsVariable)

var (
	builds       sync.Map // of func() (path string, err error), by name
	buildsFolder string
	makeFolder   = sync.OnceValue(func() (err error) {
		buildsFolder, err = os.MkdirTemp("", "cellserver-builds")
		return err
	})
)

// Main is the TestMain of a package that calls Program or Build. It builds the named programs before
// any test, so that none waits for the compiler in its parallel slot, and removes all builds afterwards.
func Main(m *testing.M, programs ...string) {
	defer func() { os.RemoveAll(buildsFolder) }()
	var path string
	for _, name := range programs {
		var err error
		if path, err = program(name); err != nil {
			log.Panic(err)
		}
	}
	if path != "" {
		os.Setenv(programsVariable, filepath.Dir(path)) // for tests that start the test binary again
	}
	m.Run()
}

// Program returns the path of cellserver or cellgate. It is built with the caller's environment, so
// it shares the build cache with go test.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := program(name)
	if err == nil {
		err = reportSources(name)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func program(name string) (path string, err error) {
	if prebuilt != "" {
		return exec.LookPath(filepath.Join(prebuilt, name))
	}
	return buildOnce(name, func(path string) error {
		main := "github.com/cellserver/cellserver/cmd/" + name
		sources, err := sourcesOf(main)
		if err != nil {
			return err
		}
		unreported.Store(name, sources)
		unlock := lockFolder(sources[len(sources)-1]) // of packages that start together, one links
		defer unlock()
		return RunIn("", "go", LinkArguments(path, main)...)
	})
}

// Build has build write a program to a path, once for each name, and returns that path.
func Build(t testing.TB, name string, build func(path string) error) string {
	t.Helper()
	path, err := buildOnce(name, build)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func buildOnce(name string, build func(path string) error) (path string, err error) {
	once, _ := builds.LoadOrStore(name, sync.OnceValues(func() (string, error) {
		if err := makeFolder(); err != nil {
			return "", err
		}
		path := filepath.Join(buildsFolder, name)
		if runtime.GOOS == "windows" {
			path += ".exe"
		}
		return path, build(path)
	}))
	return once.(func() (string, error))()
}

// RunIn runs a program in a folder. The error includes its output.
func RunIn(folder, name string, arguments ...string) error {
	command := Command(name, arguments...)
	command.Dir = folder
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", command, err, output)
	}
	return nil
}
