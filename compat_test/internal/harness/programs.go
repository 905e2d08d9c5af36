package harness

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// CellgateBinary returns the path of cellgate, built once.
func CellgateBinary(t testing.TB) string {
	t.Helper()
	return testenv.Program(t, "cellgate")
}

// InstalledClients is the folder into which compat_test/clients/install installs.
func InstalledClients() (string, error) {
	if folder := os.Getenv("CELLSERVER_CLIENTS"); folder != "" {
		return folder, nil
	}
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "cellserver-clients"), err
}

// NeedInstalled ends the test unless the versions that the language's file pins are installed.
func NeedInstalled(t *testing.T, installed, pins string) {
	t.Helper()
	want, err := os.ReadFile(filepath.Join("../clients", filepath.Base(installed), pins))
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(filepath.Join(installed, pins+".installed"))
	if err != nil || !bytes.Equal(got, want) {
		realredis.Missing(t, "not installed, or other versions: run compat_test/clients/install ", filepath.Base(installed))
	}
}

// Binary returns the path of the server, built once.
func Binary(t testing.TB, race bool) string {
	t.Helper()
	if race {
		return buildWith(t, "cellserver", "race", "CGO_ENABLED=1", "-race")
	}
	return testenv.Program(t, "cellserver")
}

// StaticBinary returns the path of a program that needs no C library, as in a release.
func StaticBinary(t testing.TB, program string) string {
	t.Helper()
	if os.Getenv("CGO_ENABLED") == "0" {
		return testenv.Program(t, program)
	}
	return buildWith(t, program, "static", "CGO_ENABLED=0")
}

func buildWith(t testing.TB, program, variant, cgo string, flags ...string) string {
	t.Helper()
	return testenv.Build(t, program+"-"+variant, func(path string) error {
		arguments := testenv.LinkArguments(path, append(flags, "./cmd/"+program)...)
		return testenv.RunIn("../..", "env", append([]string{cgo, "go"}, arguments...)...)
	})
}
