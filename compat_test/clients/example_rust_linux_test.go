package clients_test

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestRustExample(t *testing.T) { testExample(t, rustExample()) }

func rustExample() example {
	return example{
		page: "rust.md", blocks: 2, build: buildRustExample,
		outageStatus: http.StatusOK, timeout: time.Second, warning: "rate limit not checked",
	}
}

func buildRustExample(t *testing.T, blocks []string) launcher {
	target := filepath.Join(installedFor(t, "axum", "Cargo.lock", "cargo"), "target")
	wantPinned(t, "axum/Cargo.toml", blocks[0])
	folder := t.TempDir()
	if err := os.CopyFS(folder, os.DirFS("axum")); err != nil {
		t.Fatal(err)
	}
	code := strings.Replace(blocks[1], `"127.0.0.1:8000"`, `std::env::var("ADDRESS")?`, 1)
	harness.WriteText(t, filepath.Join(folder, "src", "main.rs"), code)
	program := filepath.Join(folder, "example")
	if err := errors.Join(
		testenv.RunIn(folder, "cargo", "rustc", "--quiet", "--offline", "--locked", "--target-dir", target, "--", "--deny", "warnings"),
		testenv.RunIn(folder, "cp", filepath.Join(target, "debug", "example"), program),
	); err != nil {
		t.Fatal(err)
	}
	return func(l launch) []string { return l.exporting("ADDRESS="+l.address(), program) }
}
