package server

import (
	"fmt"
	"testing"
)

// limiterScript returns about 4 KB of code, which returns the number.
func limiterScript(number int) string {
	const step = "if ARGV[%[1]d] then n = n + redis.call('CL.THROTTLE', KEYS[1] .. ':%[1]d', ARGV[%[1]d], 30, 60)[1] end\n"
	text := fmt.Sprintf("local n = %d\n", number)
	for i := 1; len(text) < 4000; i++ {
		text += fmt.Sprintf(step, i)
	}
	return text + "return n"
}

// BenchmarkStartWithScripts measures the time from New until the data is loaded and PING is answered. With 2,000
// stored scripts, that should take at most 0.2 s longer than without any.
func BenchmarkStartWithScripts(b *testing.B) {
	for _, from := range []string{"snapshot", "AOF"} {
		for _, count := range []int{0, 2000} {
			b.Run(fmt.Sprintf("%s/scripts=%d", from, count), func(b *testing.B) {
				dir := b.TempDir()
				configure := func(c *Config) { setAOF(c, from == "AOF"); c.Dir = dir }
				first := startRealTimeServer(b, configure)
				c := dial(b, first)
				for i := range count {
					c.loadScript(limiterScript(i))
				}
				stopForBenchmark(b, first)
				for b.Loop() {
					s := startRealTimeServer(b, configure)
					dial(b, s).expect("PING", "PONG")
					b.StopTimer()
					if got := s.scripts.Count(); got != count {
						b.Fatalf("the server starts with %d scripts, want %d", got, count)
					}
					stopForBenchmark(b, s)
					b.StartTimer()
				}
			})
		}
	}
}

func stopForBenchmark(b *testing.B, s *Server) {
	if err := s.Shutdown(b.Context()); err != nil {
		b.Fatal(err)
	}
}
