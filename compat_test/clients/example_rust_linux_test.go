package clients_test

import (
	"errors"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestRustExample(t *testing.T) { testExample(t, rustExample()) }

func rustExample() example {
	return example{
		folder: "rust", addressSetting: "CELLSERVER_NODES", build: buildRustExample,
		outageStatus: http.StatusOK, timeout: time.Second, warning: "rate limit not checked",
		proxySetting: "TRUSTED_PROXIES", listProxies: trustedProxies,
	}
}

func buildRustExample(t *testing.T, folder string) launcher {
	target := filepath.Join(installedFor(t, "axum", filepath.Join(folder, "Cargo.lock"), "cargo"), "target")
	program := filepath.Join(folder, "example")
	if err := errors.Join(
		testenv.RunIn(folder, "cargo", "rustc", "--quiet", "--offline", "--locked", "--target-dir", target, "--", "--deny", "warnings"),
		testenv.RunIn(folder, "cp", filepath.Join(target, "debug", "example"), program),
	); err != nil {
		t.Fatal(err)
	}
	return func(l launch) []string { return l.exporting("LISTEN_ADDRESS="+l.address(), program) }
}
