package httplimit_test

import (
	"bytes"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/limiter/httplimit"
)

type stack = func(http.Handler) http.Handler

// stacks returns ways to put the middleware before a handler, none of which may show in the request.
func stacks(t *testing.T) map[string]stack {
	with := func(config httplimit.Config) stack {
		config.Limits = hourly("api", 100)
		return func(next http.Handler) http.Handler { return wrap(t, config, next) }
	}
	plain, reserving := with(httplimit.Config{}), with(httplimit.Config{Reserve: true})
	return map[string]stack{
		"plain":   plain,
		"reserve": reserving,
		"shadow":  with(httplimit.Config{Shadow: true}),
		"nested":  func(next http.Handler) http.Handler { return plain(reserving(next)) },
	}
}

func upload(url string) *http.Request {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	form.WriteField("title", "report")
	file, _ := form.CreateFormFile("file", "report.txt")
	io.WriteString(file, "the file's content")
	form.Close()
	r, _ := http.NewRequest("POST", url, &body)
	r.Header.Set("Content-Type", form.FormDataContentType())
	return r
}

func TestUploadsAreRemoved(t *testing.T) {
	all := stacks(t)
	plain := all["plain"]
	all["below a timeout"] = func(next http.Handler) http.Handler { return http.TimeoutHandler(plain(next), time.Hour, "") }
	for name, limit := range all {
		for _, major := range []int{1, 2} {
			for _, ending := range []string{"return", "panic"} {
				t.Run(fmt.Sprintf("%s, HTTP %d, %s", name, major, ending), func(t *testing.T) {
					dir := t.TempDir()
					t.Setenv("TMPDIR", dir)
					t.Setenv("TMP", dir) // for Windows
					files := func() int {
						entries, _ := os.ReadDir(dir)
						return len(entries)
					}
					parsed := make(chan struct{})
					server := httptest.NewUnstartedServer(limit(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
						defer close(parsed)
						if err := r.ParseMultipartForm(1); err != nil || files() != 1 || r.ProtoMajor != major {
							t.Errorf("parsing over %s: got %d files and the error %v, want one file", r.Proto, files(), err)
						}
						if ending == "panic" {
							panic(http.ErrAbortHandler)
						}
					})))
					server.EnableHTTP2 = major == 2
					server.StartTLS()
					defer server.Close()
					if response, err := server.Client().Do(upload(server.URL)); err == nil {
						response.Body.Close()
					} else if ending != "panic" {
						t.Fatal(err)
					}
					<-parsed
					for deadline := time.Now().Add(30 * time.Second); files() > 0; time.Sleep(time.Millisecond) {
						if time.Now().After(deadline) {
							t.Fatal("the upload's file is still there after the request")
						}
					}
				})
			}
		}
	}
}

// bodyWithoutEquality is a body for which == panics.
type bodyWithoutEquality struct {
	io.ReadCloser
	_ []byte
}

func TestOuterMiddlewareSeesWhatItWouldWithoutTheLimit(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /users/{id}/files/{path...}", func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, 1<<20)
		r.ParseMultipartForm(1)
	})
	mux.HandleFunc("/panics/{id}/{$}", func(_ http.ResponseWriter, r *http.Request) {
		r.FormValue("title")
		panic("the handler's")
	})
	mux.HandleFunc("/rewrites", func(_ http.ResponseWriter, r *http.Request) {
		r.Method, r.Host, r.RemoteAddr, r.ContentLength = "PUT", "inner.test", "203.0.113.7:1", -1
		r.URL = r.URL.JoinPath("more")
	})
	seen := func(h http.Handler, path string) (text string) {
		r := upload("http://a.test" + path)
		r.Body = bodyWithoutEquality{ReadCloser: r.Body}
		ctx := r.Context()
		defer func() {
			text = fmt.Sprintf("%v, %q id=%q path=%q, %v %v, %s %s %s %s %d %T, same context %t", recover(),
				r.Pattern, r.PathValue("id"), r.PathValue("path"), r.Form, r.PostForm,
				r.Method, r.URL, r.Host, r.RemoteAddr, r.ContentLength, r.Body, r.Context() == ctx)
			if r.MultipartForm != nil {
				defer r.MultipartForm.RemoveAll()
				file, _, err := r.FormFile("file")
				if err != nil {
					t.Fatalf("%s: outer middleware cannot open the upload: %v", path, err)
				}
				defer file.Close()
				content, _ := io.ReadAll(file)
				text += ", " + string(content)
			}
		}()
		serve(h, r)
		return ""
	}
	for path, part := range map[string]string{
		"/users/7/files/a/b%2Fc?q=1": `id="7" path="a/b/c", map[q:[1] title:[report]]`,
		"/panics/8/":                 `the handler's, "/panics/{id}/{$}" id="8"`,
		"/rewrites":                  "PUT http://a.test/rewrites/more inner.test",
		"/unknown":                   `"" id=""`,
	} {
		want := seen(mux, path)
		for name, limit := range stacks(t) {
			if got := seen(limit(mux), path); got != want || !strings.Contains(got, part) {
				t.Errorf("%s, %s:\n got %s\nwant %s\nwith %s", name, path, got, want, part)
			}
		}
	}
}

func TestInnerRouterLeavesTheOuterOnesValues(t *testing.T) {
	inner, outer := http.NewServeMux(), http.NewServeMux()
	inner.Handle("/users/{id}", hello)
	outer.Handle("/teams/{id}/", http.StripPrefix("/teams/red", stacks(t)["plain"](inner)))
	r := httptest.NewRequest("GET", "/teams/red/users/7", nil)
	expect(t, serve(outer, r), 200)
	if got := r.PathValue("id"); got != "red" {
		t.Errorf("the outer request has the id %q, want red", got)
	}
}

// The adapters of some frameworks drop the request that they are given, and go on with the one they have.
func TestChangesToTheOuterRequestStay(t *testing.T) {
	r := request()
	serve(stacks(t)["nested"](http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		r.Pattern, r.RemoteAddr = "/route", "203.0.113.7:1"
	})), r)
	if r.Pattern != "/route" || r.RemoteAddr != "203.0.113.7:1" {
		t.Errorf("the middleware has put back the pattern %q and the address %q", r.Pattern, r.RemoteAddr)
	}
}

// Only the race detector can fail this test.
func TestOthersMayReadTheRequestMeanwhile(t *testing.T) {
	for _, limit := range stacks(t) {
		var readers sync.WaitGroup
		read := func(r *http.Request) {
			readers.Go(func() {
				_ = fmt.Sprint(r.Context().Err(), r.Method, r.URL, r.Host, r.RemoteAddr, r.Body == nil, r.Form)
			})
		}
		mux := http.NewServeMux()
		mux.HandleFunc("/{id}", func(_ http.ResponseWriter, r *http.Request) { read(r) })
		r := httptest.NewRequest("GET", "/7", nil)
		read(r)
		expect(t, serve(limit(mux), r), 200)
		readers.Wait()
	}
}

func TestHandlerThatOutlastsATimeoutKeepsItsRequest(t *testing.T) {
	limit := stacks(t)["plain"]
	timeout := func(next http.Handler) http.Handler { return http.TimeoutHandler(next, 0, "") }
	for name, limit := range map[string]stack{
		"timeout inside":  func(next http.Handler) http.Handler { return limit(timeout(next)) },
		"timeout outside": func(next http.Handler) http.Handler { return timeout(stacks(t)["shadow"](next)) },
	} {
		answered, seen := make(chan struct{}), make(chan string)
		mux := http.NewServeMux()
		mux.HandleFunc("/{id}", func(_ http.ResponseWriter, r *http.Request) {
			<-answered
			_, hasDecision := httplimit.FromContext(r.Context(), "api")
			seen <- fmt.Sprintf("%s %s %t", r.PathValue("id"), r.FormValue("q"), hasDecision)
		})
		expect(t, serve(limit(mux), httptest.NewRequest("GET", "/7?q=a", nil)), 503)
		close(answered)
		if got := <-seen; got != "7 a true" {
			t.Errorf("%s: the handler sees %q, want its path value, form and decision", name, got)
		}
	}
}

func TestHandlerGetsTheServersOwnWriter(t *testing.T) {
	for name, limit := range stacks(t) {
		var got http.ResponseWriter
		want := serve(limit(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { got = w })), request())
		if got != want {
			t.Errorf("%s: the handler got a %T, which can hide Flusher, Hijacker or ReaderFrom", name, got)
		}
	}
}
