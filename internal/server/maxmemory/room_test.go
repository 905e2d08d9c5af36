package maxmemory

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
)

// TestFloodStaysWithinTheBound: the bound is that of docs/dev/decisions/0030-eviction-by-shares.md, with the key of one call.
func TestFloodStaysWithinTheBound(t *testing.T) {
	for _, policy := range []string{config.VolatileShort, "volatile-ttl", "allkeys-random", "volatile-random"} {
		for _, shards := range []int{1, 4} {
			t.Run(fmt.Sprint(policy, "/shards=", shards), func(t *testing.T) {
				const most, keys = 512 << 10, 12_000
				const format = "a-name-of-some-length-for-the-flood:%030d"
				r, peak := newRig(t, policy, shards), int64(0)
				r.config.MaxMemoryBytes = most
				for n := range keys {
					if r.add(format, n, n+1, short); n%100 == 0 {
						r.idle() // MakeRoom gives up when its time is over, which a busy machine must not decide
						peak = max(peak, r.UsedBytes())
					}
				}
				if peak > most+most/32 || r.UsedBytes() < most*9/10 {
					t.Errorf("%d bytes were used at most, and %d at the end, want about %d", peak, r.UsedBytes(), most)
				}
				if live, evicted := r.live(format, 0, keys), r.stats().Evicted; live+int(evicted) != keys || r.cycles == 0 {
					t.Errorf("%d of %d keys are live, and %d were evicted in %d cycles", live, keys, evicted, r.cycles)
				}
				for i, p := range r.Partitions {
					if bytes := p.Figures.TableBytes(); evictionOrder(r.config) == engine.AtRandom && bytes < most/int64(shards)*3/4 {
						t.Errorf("shard %d has kept only %d bytes", i, bytes)
					}
				}
			})
		}
	}
}

// TestEvictionRestsAtTheShortKeysShare: the server stays far over maxmemory, since its long keys do not fit.
func TestEvictionRestsAtTheShortKeysShare(t *testing.T) {
	const keys = 5000
	r := newRig(t, config.VolatileShort, 1)
	r.add("day:%0200d", 0, keys, long)
	r.add("otp:%d", 0, keys, short)
	r.lowerTo(r.EntryBytes() * 3 / 4)
	for steps := 0; r.evict(r.Partitions[0], r.config); steps++ {
		if steps > 1000 {
			t.Fatal("eviction does not end")
		}
	}
	if got, want := r.evictableBytes(r.config), r.config.MaxMemoryBytes/shortShare; got > want || got < want*7/8 {
		t.Errorf("short keys take %d bytes, want about %d", got, want)
	}
	if left := r.live("day:%0200d", 0, keys); left != keys {
		t.Errorf("%d of %d long keys are left", left, keys)
	}
}

// TestFullStartSparesCallersWhoKeepCalling: a server that has loaded too much does not know yet who they are.
func TestFullStartSparesCallersWhoKeepCalling(t *testing.T) {
	for _, policy := range []string{config.VolatileShort, "volatile-ttl"} {
		synctest.Test(t, func(t *testing.T) { // MakeRoom never runs out of time
			const loaded, callers = 10_000, 20
			r := newRig(t, policy, 1)
			r.add("otp:%d", 0, loaded, short)
			r.config.MaxMemoryBytes = r.UsedBytes() - r.EntryBytes()/5
			for n := range 2000 {
				for caller := 0; n%10 == 0 && caller < callers; caller++ {
					if r.call(fmt.Sprint("otp:", caller), short) {
						t.Fatalf("%s: caller %d was freed after %d new keys", policy, caller, n)
					}
				}
				r.call(fmt.Sprint("otp:", loaded+n), short)
			}
			if evicted := r.stats().Evicted; evicted < 3000 {
				t.Errorf("%s: only %d keys were evicted", policy, evicted)
			}
		})
	}
}

// TestKeysInUseStayOnlyWithinTheBound: all callers keep calling, and no new key comes.
func TestKeysInUseStayOnlyWithinTheBound(t *testing.T) {
	const keys = 2000
	for percent, mustEvict := range map[int64]bool{102: false, 110: true} {
		r := newRig(t, "volatile-ttl", 1)
		r.add("otp:%d", 0, keys, short)
		r.config.MaxMemoryBytes = r.UsedBytes()
		r.idle()
		r.add("otp:%d", 0, keys, short)
		r.lowerTo(r.UsedBytes() * 100 / percent)
		r.idle()
		if most, evicted := r.config.MaxMemoryBytes, r.stats().Evicted; r.UsedBytes() > most+most/32 || (evicted > 0) != mustEvict {
			t.Errorf("from %d%%: %d of %d bytes are used, and %d keys were evicted", percent, r.UsedBytes(), most, evicted)
		}
	}
}

func TestWarmUpLastsUntilItIsEnded(t *testing.T) {
	r := newRig(t, "volatile-ttl", 1)
	r.add("otp:%d", 0, 5000, short)
	for range 2 { // as after a start, and after a promotion
		before := r.stats().Evicted
		r.config.MaxMemoryBytes = r.UsedBytes() / 2
		if r.idle(); r.stats().Evicted != before {
			t.Fatalf("%d keys were evicted during the warm-up", r.stats().Evicted-before)
		}
		r.EndWarmUp()
		if r.idle(); r.UsedBytes() > r.config.MaxMemoryBytes*33/32 {
			t.Fatalf("%d of %d bytes are used after the warm-up", r.UsedBytes(), r.config.MaxMemoryBytes)
		}
		r.ResetWarmUp()
	}
}

func TestSpareScriptsGoBeforeKeys(t *testing.T) {
	r := newRig(t, "allkeys-random", 1)
	r.add("key:%d", 0, 1000, short)
	r.scripts = scriptCache{needed: 10_000, spare: 100_000}
	r.lowerTo(r.UsedBytes() + 64_000)
	if r.WeighOthers(0); !r.IsOverLimit() || int64(r.scripts.share) != r.config.MaxMemoryBytes/32 {
		t.Fatalf("%d of %d bytes are used, with the scripts %+v", r.UsedBytes(), r.config.MaxMemoryBytes, r.scripts)
	}
	if r.idle(); r.IsOverLimit() || r.scripts.spare > 0 || r.stats().Evicted > 0 {
		t.Errorf("%d bytes are used, with the scripts %+v, and %d keys were evicted", r.UsedBytes(), r.scripts, r.stats().Evicted)
	}
}

func TestExpiredKeysEndAShortageUnlessTheyMustStay(t *testing.T) {
	for _, keepsDead := range []bool{false, true} {
		r := newRig(t, config.VolatileShort, 2)
		r.add("day:%0100d", 0, 5000, long)
		r.lowerTo(r.UsedBytes() * 3 / 4)
		r.now, r.keepsDead = r.now+int64(48*time.Hour), keepsDead
		if r.idle(); (r.Shortage() != engine.NoShortage) != keepsDead {
			t.Errorf("dead keys must stay: %t, but the shortage is %d", keepsDead, r.Shortage())
		}
	}
}

func TestReplicaPacksButDoesNotEvict(t *testing.T) {
	const format, keys = "key:%0100d", 10_000
	r := newRig(t, "allkeys-random", 1)
	r.add(format, 0, keys, short)
	for n := 0; n < keys; n += 4 {
		r.Partitions[0].Engine().Delete(r.shards.Key(0, fmt.Appendf(nil, format, n)))
	}
	r.Partitions[0].Weigh()
	before := r.UsedBytes()
	r.isReplica = true
	r.lowerTo(before / 2)
	if r.idle(); r.UsedBytes() > before*7/8 || r.stats().Evicted > 0 {
		t.Errorf("%d bytes are used after %d, and %d keys were evicted", r.UsedBytes(), before, r.stats().Evicted)
	}
}

// TestScriptStaysWithinTheSlack: its keys push others out if the policy allows that, and otherwise it is stopped.
func TestScriptStaysWithinTheSlack(t *testing.T) {
	const most, nameBytes = 1 << 20, 4000
	for policy, mustStop := range map[string]bool{"allkeys-random": false, config.NoEviction: true} {
		r, isStopped := newRig(t, policy, 2), false
		r.config.MaxMemoryBytes = most
		r.shards.Advance(r.now)
		for n := 0; !isStopped && n < 2*SlackBytes/nameBytes; n++ {
			key := r.shards.Key(0, fmt.Append(nil, n, strings.Repeat("x", nameBytes)))
			if isStopped = r.FillsMemory([][]byte{key.Bytes}); !isStopped {
				r.shards.EngineOf(key).Store(key, r.now+int64(time.Minute))
			}
		}
		if used := r.UsedBytes(); isStopped != mustStop || used < SlackBytes || used > most+SlackBytes+2*weighScriptBytes {
			t.Errorf("%s: %d bytes are used, and the script was stopped: %t", policy, used, isStopped)
		}
	}
}
