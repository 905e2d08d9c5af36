package compat_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"image"
	"image/png"
	"math"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/chromium"
	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
)

// TestScreenshot: a picture of the console shows its plots while the server has calls. With CELLSERVER_SCREENSHOT=FILE, as make screenshot sets
// it, that takes five minutes and becomes the picture in docs/MONITORING.md.
func TestScreenshot(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	path, lasts := os.Getenv("CELLSERVER_SCREENSHOT"), time.Second
	if path != "" {
		lasts = 5 * time.Minute
	}
	port := testenv.FreePort(t)
	p := start(t, "--shards", "2", "--metrics-port", fmt.Sprint(port), "--maxmemory", "256mb", "--appendonly", "yes")
	page := chromium.Open(t, realredis.Tool(t, "chromium"))
	page.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": 1080, "height": 1000, "deviceScaleFactor": 1, "mobile": false})
	page.Call("Page.navigate", map[string]any{"url": fmt.Sprintf("http://127.0.0.1:%d/", port)})

	client, random := goRedis(t, p, nil), rand.New(rand.NewPCG(1, 2))
	users := rand.NewZipf(random, 1.2, 20, 100_000)
	for began := time.Now(); time.Since(began) < lasts; time.Sleep(100 * time.Millisecond) {
		calls := 300 + 200*math.Sin(time.Since(began).Seconds()/40) + 60*random.Float64()
		pipeline := client.Pipeline()
		for range int(calls) {
			pipeline.Do(t.Context(), "CL.THROTTLE", fmt.Sprint("user:", 8000+users.Uint64()), 19, 60, 60)
		}
		if _, err := pipeline.Exec(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	waitFor(t, "calls are plotted", func() bool {
		return page.Eval(`document.querySelector("#plot-calls .second")?.getAttribute("d")?.includes("L")`) == "true"
	})
	picture, err := base64.StdEncoding.DecodeString(page.Call("Page.captureScreenshot", nil)["data"].(string))
	if err != nil {
		t.Fatal(err)
	}
	decoded, err := png.Decode(bytes.NewReader(picture))
	if err != nil {
		t.Fatal(err)
	}
	if size, colored := decoded.Bounds().Size(), coloredPixels(decoded); size != image.Pt(1080, 1000) || colored < 100 {
		t.Errorf("the picture has the size %v and %d colored pixels", size, colored)
	}
	for _, problem := range page.Problems {
		t.Error(problem)
	}
	if path != "" {
		if err := os.WriteFile(path, picture, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// coloredPixels counts the pixels that are far from gray, such as those of plots and their legends.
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
