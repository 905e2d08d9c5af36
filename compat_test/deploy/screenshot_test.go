package deploy_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"image"
	"image/png"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/chromium"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestScreenshot: a picture of the console shows a refused customer. With
// CELLSERVER_SCREENSHOT=FILE, as make screenshot sets it, the picture is written to the file.
func TestScreenshot(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	policies, err := filepath.Abs("../../deploy/policies.conf")
	if err != nil {
		t.Fatal(err)
	}
	port := testenv.FreePort(t)
	p := harness.Start(t, "--shards", "2", "--appendonly", "yes", "--metrics-port", fmt.Sprint(port), "--policy-file", policies)
	client, random := harness.GoRedis(t, p, nil), rand.New(rand.NewPCG(1, 2))
	pipeline := client.Pipeline()
	pipeline.Do(t.Context(), "CL.ASSIGN", "acme", "PLAN", "pro")
	pipeline.Do(t.Context(), "CL.ASSIGN", "acme", "CYCLE", 15)
	pipeline.Do(t.Context(), "CL.ASSIGN", "acme", "EXTRA", "tokens", "month", 1_000_000)
	pipeline.Do(t.Context(), "CL.ASSIGN", "scraper", "BLOCK")
	pipeline.Do(t.Context(), "CL.CHARGE", "acme", "tokens", 41_380_500)
	// The month is used up under another rate, which leaves the plan's own bucket full.
	pipeline.Do(t.Context(), "CL.ASSIGN", "acme", "LIMIT", "api", "minute", "10000/1s")
	pipeline.Do(t.Context(), "CL.CHARGE", "acme", "api", 10_000)
	pipeline.Do(t.Context(), "CL.UNASSIGN", "acme", "LIMIT", "api", "minute")
	customers := rand.NewZipf(random, 1.2, 20, 100_000)
	for range 60 {
		for range 150 {
			pipeline.Do(t.Context(), "CL.CHECK", fmt.Sprint("customer-", 8000+customers.Uint64()), "api", 1)
		}
		pipeline.Do(t.Context(), "CL.CHECK", "scraper", "api", 1)
		for range 2 {
			pipeline.Do(t.Context(), "CL.CHECK", "acme", "api", 1)
		}
		if _, err := pipeline.Exec(t.Context()); err != nil {
			t.Fatal(err)
		}
	}

	size := image.Pt(1200, 974)
	page := chromium.Open(t, realredis.Tool(t, "chromium"))
	page.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": size.X, "height": size.Y, "deviceScaleFactor": 1, "mobile": false})
	page.Call("Emulation.setScrollbarsHidden", map[string]any{"hidden": true})
	page.Call("Page.navigate", map[string]any{"url": fmt.Sprintf("http://127.0.0.1:%d/", port)})
	for _, step := range []string{
		`[...document.querySelectorAll("#top button")].find((b) => b.textContent === "acme" && (b.click(), true))`,
		`document.querySelector("#verdict.bad")`,
		`document.querySelector("#state.good") && (document.activeElement.blur(), true)`,
	} {
		harness.WaitFor(t, step, func() bool { return page.Eval("Boolean("+step+")") == "true" })
	}
	picture, err := base64.StdEncoding.DecodeString(page.Call("Page.captureScreenshot", nil)["data"].(string))
	if err != nil {
		t.Fatal(err)
	}
	decoded, err := png.Decode(bytes.NewReader(picture))
	if err != nil {
		t.Fatal(err)
	}
	if got, colored := decoded.Bounds().Size(), coloredPixels(decoded); got != size || colored < 100 {
		t.Errorf("the picture has the size %v and %d colored pixels", got, colored)
	}
	for _, problem := range page.Problems {
		t.Error(problem)
	}
	if path := os.Getenv("CELLSERVER_SCREENSHOT"); path != "" {
		if err := os.WriteFile(path, picture, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// coloredPixels counts the pixels that are far from gray, such as those of usage bars.
func coloredPixels(picture image.Image) (n int) {
	for y := range picture.Bounds().Dy() {
		for x := range picture.Bounds().Dx() {
			if r, g, b, _ := picture.At(x, y).RGBA(); max(r, g, b)-min(r, g, b) > 0x4000 {
				n++
			}
		}
	}
	return n
}
