package server

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A site is a server outside a cluster, with an AOF, that comes back at the same address. It runs in fake time.
type site struct {
	*Server
	t         *testing.T
	port      int
	dir       string
	master    *site // in its configuration
	configure func(*Config)
}

func newSite(t *testing.T, master *site, configure func(*Config)) *site {
	s := &site{t: t, port: testenv.FreePort(t), dir: t.TempDir(), master: master, configure: configure}
	s.start()
	return s
}

// newPair returns a master and its replica, which both have the key "plan".
func newPair(t *testing.T, ofMaster, ofReplica func(*Config)) (master, replica *site) {
	master = newSite(t, nil, ofMaster)
	replica = newSite(t, master, ofReplica)
	master.run("SET plan pro")
	replica.wantFollowing("plan")
	return master, replica
}

func savesNothing(c *Config) { c.AppendOnly, c.Save = false, nil }

func onlySnapshots(c *Config) {
	next, err := c.With([]config.Pair{{Name: "appendonly", Value: "no"}}, true)
	if err != nil {
		panic(err)
	}
	*c = *next
}

func (s *site) start() {
	s.t.Helper()
	time.Sleep(time.Millisecond) // no two starts have the same time
	s.Server = startRealTimeServer(s.t, func(c *Config) {
		c.Port, c.Dir, c.AppendOnly, c.ClusterEnabled, c.Shards = s.port, s.dir, true, false, 2
		if s.master != nil {
			c.ReplicaOf = s.master.words()
		}
		if s.configure != nil {
			s.configure(c)
		}
	})
}

func (s *site) words() string { return fmt.Sprint("127.0.0.1 ", s.port) }

func (s *site) stop() {
	s.t.Helper()
	if err := s.Shutdown(context.Background()); err != nil {
		s.t.Fatal(err)
	}
}

// copyDir returns a copy of the files as they are now.
func (s *site) copyDir() string {
	s.t.Helper()
	settle()
	dir := s.t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(s.dir)); err != nil {
		s.t.Fatal(err)
	}
	return dir
}

// kill leaves the files as a crash would.
func (s *site) kill() { s.startWith(s.copyDir(), false) }

// wipe restarts the server without its files.
func (s *site) wipe() { s.startWith(s.t.TempDir(), true) }

func (s *site) startWith(dir string, starts bool) {
	s.stop()
	if s.dir = dir; starts {
		s.start()
	}
}

func (s *site) run(line string) string {
	s.t.Helper()
	c := dial(s.t, s.Server)
	return c.run(line)
}

// asSentinel sends a command as Sentinel does.
func (s *site) asSentinel(line string) {
	s.t.Helper()
	c := dial(s.t, s.Server)
	c.run("MULTI")
	c.run(line)
	c.run("EXEC")
}

// settle waits for several attempts to reconnect.
func settle() { time.Sleep(3*time.Second + 50*time.Millisecond) }

func (s *site) wantKeys(want ...string) {
	s.t.Helper()
	var got []string
	for _, key := range []string{"later", "plan"} {
		if s.run("EXISTS "+key) == "1" {
			got = append(got, key)
		}
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("the server has the keys %v, want %v", got, want)
	}
}

func (s *site) wantFollowing(keys ...string) {
	s.t.Helper()
	settle()
	if k := s.status().link; k == nil || !k.IsUp() || len(s.obstacles()) > 0 || s.remedy("holds_out") != "" {
		s.t.Fatalf("the replica does not follow its master: %s", s.run("INFO health"))
	}
	s.wantKeys(keys...)
}

func (s *site) wantHoldingOut() {
	s.t.Helper()
	settle()
	if s.status().link.IsUp() || len(s.obstacles()) == 0 || s.remedy("holds_out") == "" {
		s.t.Fatalf("the replica does not hold out: %s", s.run("INFO health"))
	}
	s.wantKeys("plan")
}

func (s *site) wantRefusing() {
	s.t.Helper()
	c := dial(s.t, s.Server)
	for _, line := range []string{"CL.THROTTLE k 1 1 1", "CL.THROTTLE k 1 1 1 0", "PING", "EVAL return(redis.call('DEL','k')) 0"} {
		if got := c.run(line); !strings.Contains(got, string(errLostKeys)) {
			s.t.Fatalf("the master answers %s with %s", line, got)
		}
	}
	if len(s.obstacles()) != 1 || s.remedy("started_empty") == "" {
		s.t.Fatalf("the master has the obstacles %q: %s", s.obstacles(), s.run("INFO health"))
	}
}

func (s *site) wantServing() {
	s.t.Helper()
	if got := s.run("CL.THROTTLE k 1 1 1 0"); !strings.HasPrefix(got, "[0 ") || len(s.obstacles()) > 0 {
		s.t.Fatalf("the master answers a call with %s, and has the obstacles %q", got, s.obstacles())
	}
}

// remedy returns that of a problem, or "" if the server does not report one of that kind.
func (s *site) remedy(kind string) string {
	for _, p := range s.health.Report().Problems {
		if p.Kind == kind {
			return p.Remedy
		}
	}
	return ""
}

// wantSetAside checks the files of keys that were set aside. Each is described by the keys that it has.
func (s *site) wantSetAside(want ...string) {
	s.t.Helper()
	paths, _ := filepath.Glob(filepath.Join(s.dir, "dump.rdb.diverged*"))
	var got []string
	for _, path := range paths {
		content, _ := os.ReadFile(path)
		keys := slices.DeleteFunc([]string{"later", "plan"}, func(key string) bool { return !strings.Contains(string(content), key) })
		got = append(got, strings.Join(keys, " "))
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("the files that were set aside have the keys %q, want %q", got, want)
	}
}

func runInFakeTime(t *testing.T, tests map[string]func(t *testing.T)) {
	for name, test := range tests {
		t.Run(name, func(t *testing.T) { inFakeTime(t, test) })
	}
}

func TestReplicaHoldsOut(t *testing.T) {
	parallel(t)
	runInFakeTime(t, map[string]func(*testing.T){
		"through calls and restarts": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			replica.stop()
			master.wipe()
			master.run("SET later 1")
			replica.start()
			replica.wantHoldingOut()
			master.wantRefusing()
			for _, end := range []func(*site){(*site).stop, (*site).kill} {
				for _, sites := range [][]*site{{master}, {replica}, {master, replica}} {
					for _, s := range sites {
						s.run("BGREWRITEAOF")
						end(s)
					}
					for _, s := range sites {
						s.start()
					}
					replica.wantHoldingOut()
					master.wantRefusing()
				}
			}
			replica.wantSetAside()
		},
		"with only snapshots": func(t *testing.T) {
			master, replica := newPair(t, onlySnapshots, onlySnapshots)
			master.kill()
			master.start()
			replica.wantHoldingOut()
			replica.stop()
			replica.start()
			replica.wantHoldingOut()
		},
		"against a snapshot from before the keys": func(t *testing.T) {
			master := newSite(t, nil, onlySnapshots)
			master.run("SAVE")
			replica := newSite(t, master, nil)
			master.run("SET plan pro")
			master.kill()
			master.start()
			replica.wantHoldingOut()
		},
		"until the master has its files back": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			dir := master.dir
			master.wipe()
			replica.wantHoldingOut()
			master.startWith(dir, true)
			replica.wantFollowing("plan")
			replica.wantSetAside()
		},
		"until it is promoted": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			other := newSite(t, master, nil)
			other.wantFollowing("plan")
			master.wipe()
			master.run("SET later 1")
			replica.wantHoldingOut()
			want := "send the master REPLICAOF " + replica.words() + ","
			if got := replica.remedy("holds_out"); !strings.Contains(got, want) {
				t.Errorf("the remedy is %q, want one with %q", got, want)
			}
			replica.run("REPLICAOF NO ONE")
			master.run("REPLICAOF " + replica.words())
			master.wantFollowing("plan")
			master.wantSetAside("later")
			other.wantFollowing("plan")
			if got := master.remedy("started_empty"); got != "" {
				t.Errorf("the old master still advises: %s", got)
			}
		},
		"until an operator gives up the keys, each time": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			for range 2 {
				master.run("SET plan pro")
				settle()
				master.wipe()
				replica.wantHoldingOut()
				if got, want := master.remedy("started_empty"), replica.remedy("holds_out"); got != want {
					t.Errorf("the master advises %q, and the replica %q", got, want)
				}
				if got := replica.run("REPLICAOF " + master.words()); got != "OK" {
					t.Fatal("REPLICAOF:", got)
				}
				replica.wantFollowing()
				if got := master.remedy("started_empty"); got != "" {
					t.Errorf("the master still advises: %s", got)
				}
			}
			replica.wantSetAside("plan", "plan")
		},
		"after a REPLICAOF that came before the loss": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			master.stop()
			replica.run("REPLICAOF " + master.words())
			master.dir = t.TempDir()
			master.start()
			replica.wantHoldingOut()
		},
		"whatever Sentinel says": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			master.wipe()
			replica.wantHoldingOut()
			replica.asSentinel("SLAVEOF " + master.words())
			replica.wantHoldingOut()
			replica.run("REPLICAOF NO ONE")
			replica.asSentinel("SLAVEOF " + master.words())
			replica.wantHoldingOut()
			successor := newSite(t, master, nil)
			successor.wantFollowing()
			successor.asSentinel("SLAVEOF NO ONE")
			replica.asSentinel("SLAVEOF " + successor.words())
			replica.wantHoldingOut()
		},
		"in a chain": func(t *testing.T) {
			master, middle := newPair(t, nil, nil)
			last := newSite(t, middle, nil)
			last.wantFollowing("plan")
			middle.wipe()
			last.wantFollowing("plan")
			last.wantSetAside()
			master.wipe()
			middle.wantHoldingOut()
			last.wantKeys("plan")
			middle.run("REPLICAOF " + master.words())
			middle.wantFollowing()
			last.wantHoldingOut()
		},
		"until its keys have expired": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			master.run("EXPIRE plan 20")
			settle()
			master.wipe()
			replica.wantHoldingOut()
			time.Sleep(20 * time.Second)
			replica.wantFollowing()
			replica.wantSetAside()
		},
		"until an operator turns sync-replicas off": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			master.configure = func(c *Config) { c.SyncReplicas = 1 }
			master.wipe()
			settle()
			if !master.isBehindReplica() {
				t.Fatal("the master does not notice that it is behind")
			}
			master.run("CONFIG SET sync-replicas 0")
			master.run("CONFIG SET sync-replicas 1")
			replica.wantFollowing()
			replica.wantSetAside("plan")
		},
	})
}

func TestMasterRefusesForItsLostKeys(t *testing.T) {
	parallel(t)
	wiped := func(t *testing.T) (master, replica *site) {
		master, replica = newPair(t, nil, nil)
		master.wipe()
		replica.wantHoldingOut()
		master.wantRefusing()
		return master, replica
	}
	runInFakeTime(t, map[string]func(*testing.T){
		"until Sentinel has demoted it": func(t *testing.T) {
			master, replica := wiped(t)
			replica.asSentinel("SLAVEOF NO ONE")
			time.Sleep(20 * time.Second)
			master.wantRefusing()
			master.asSentinel("SLAVEOF " + replica.words())
			master.wantFollowing("plan")
			replica.run("FAILOVER")
			replica.wantFollowing("plan")
			master.wantServing()
		},
		"until all replicas have given their keys up": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			other := newSite(t, master, onlySnapshots)
			other.wantFollowing("plan")
			master.wipe()
			other.wantHoldingOut()
			for _, r := range []*site{replica, other} {
				master.wantRefusing()
				r.run("REPLICAOF " + master.words())
				r.wantFollowing()
			}
			master.wantServing()
		},
		"until the replica has lost its keys too": func(t *testing.T) {
			master, replica := wiped(t)
			replica.wipe()
			replica.wantFollowing()
			master.wantServing()
		},
		"until the replica has been gone for a minute": func(t *testing.T) {
			master, replica := wiped(t)
			time.Sleep(2 * holdoutTTL)
			replica.stop()
			master.wantRefusing()
			time.Sleep(holdoutTTL + time.Second)
			master.wantServing()
		},
		"but not for a server with keys of its own": func(t *testing.T) {
			for _, configure := range []func(*Config){nil, onlySnapshots} {
				former, _ := newPair(t, configure, nil)
				former.stop()
				former.master = newSite(t, nil, nil)
				former.start()
				former.wantHoldingOut()
				former.master.wantServing()
			}
		},
		"nor for another master's replica": func(t *testing.T) {
			for _, configure := range []func(*Config){nil, onlySnapshots} {
				_, replica := newPair(t, nil, configure)
				replica.stop()
				replica.master = newSite(t, nil, nil)
				replica.start()
				replica.wantHoldingOut()
				replica.master.wantServing()
			}
		},
		"nor with the files from before the loss": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			dir := master.dir
			master.wipe()
			replica.wantHoldingOut()
			replica.run("REPLICAOF " + master.words())
			replica.wantFollowing()
			master.run("SET plan free")
			replica.wantFollowing("plan")
			master.startWith(dir, true)
			replica.wantHoldingOut()
			master.wantServing()
		},
		"nor for a client that may not replicate": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			claim := replication.Claim{Origin: replica.stream.Origin(), ID: replica.stream.History().ID, MasterHost: "127.0.0.1", MasterPort: master.port}
			replica.stop()
			master.wipe()
			master.run("ACL SETUSER app on >secret ~* +@all -psync")
			c := dial(t, master.Server)
			c.run("AUTH app secret")
			c.send(encode("REPLCONF", "capa", claim.Capability()))
			c.expectReplies("REPLCONF", "OK")
			expectReplies(t, c, "PSYNC ? -1 => -NOPERM*")
			settle()
			master.wantServing()
			master.run("ACL SETUSER app +psync")
			c.expect("PSYNC ? -1", "-"+replication.HeldReply)
			settle()
			master.wantRefusing()
		},
	})
}

// What is routine needs no operator, and leaves no file unless changes may be lost.
func TestReplicaNeedsNoOperator(t *testing.T) {
	parallel(t)
	runInFakeTime(t, map[string]func(*testing.T){
		"restarts": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			last := newSite(t, replica, nil)
			for _, restart := range []func(){
				func() { replica.stop(); replica.start() },
				func() { replica.kill(); replica.start() },
				func() { master.stop(); master.start() },
				func() { master.stop(); replica.stop(); replica.start(); master.start() },
				func() { replica.kill(); master.stop(); master.start(); replica.start() },
			} {
				last.wantFollowing("plan")
				restart()
				replica.wantFollowing("plan")
				replica.wantSetAside()
				last.wantSetAside()
			}
		},
		"an absence that outlasts the backlog": func(t *testing.T) {
			master, replica := newPair(t, func(c *Config) { c.ReplBacklogTTLSeconds = 1 }, nil)
			replica.stop()
			master.run("DEL plan")
			settle()
			replica.start()
			replica.wantFollowing()
			replica.wantSetAside()
		},
		"kills of the master": func(t *testing.T) {
			for _, policy := range []string{"everysec", "always"} {
				master, replica := newPair(t, func(c *Config) { c.AppendFsync = policy }, nil)
				for _, last := range []string{"CL.THROTTLE short 9 1 2", "SET later 1", "PUBLISH news 1", "BGREWRITEAOF"} {
					master.run("SET later 1")
					master.run(last)
					master.kill()
					master.start()
					replica.wantFollowing("later", "plan")
					replica.wantSetAside()
					master.wantServing()
				}
			}
		},
		"a power cut of the master": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			behind := master.copyDir()
			master.run("SET later 1")
			settle()
			master.startWith(behind, true)
			replica.wantFollowing("plan")
			replica.wantSetAside("later plan")
			master.wantServing()
			if got := field(dial(t, replica.Server), "health", "diverged_file"); got != filepath.Join(replica.dir, "dump.rdb.diverged") {
				t.Errorf("INFO names the file %q", got)
			}
		},
		"an older backup, while the replica is down": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			master.stop()
			backup := master.copyDir()
			master.start()
			master.run("SET later 1")
			replica.wantFollowing("later", "plan")
			replica.kill()
			master.startWith(backup, true)
			replica.start()
			replica.wantFollowing("plan")
			replica.wantSetAside("later plan")
		},
		"a snapshot from before the replica came": func(t *testing.T) {
			master := newSite(t, nil, onlySnapshots)
			master.run("SET plan pro")
			newSite(t, master, nil).wantFollowing("plan") // so that the snapshot has an offset
			master.run("SET plan pro")
			master.stop()
			master.start()
			master.stop()
			master.port = testenv.FreePort(t)
			master.start()
			master.run("SET later 1")
			replica := newSite(t, master, nil)
			replica.wantFollowing("later", "plan")
			master.kill()
			master.start()
			replica.wantFollowing("plan")
			replica.wantSetAside("later plan")
		},
		"a promotion that a restart undoes": func(t *testing.T) {
			_, replica := newPair(t, nil, nil)
			replica.run("REPLICAOF NO ONE")
			replica.run("SET later 1")
			replica.kill()
			replica.start()
			replica.wantFollowing("plan")
			replica.wantSetAside("later plan")
		},
		"FAILOVER": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			master.run("FAILOVER")
			master.wantFollowing("plan")
			master.master = replica
			master.stop()
			master.start()
			master.wantFollowing("plan")
			master.wantSetAside()
		},
		"the old master rejoins": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			master.kill()
			replica.run("REPLICAOF NO ONE")
			replica.run("SET later 1")
			master.master = replica
			master.start()
			master.wantFollowing("later", "plan")
		},
		"Sentinel brings back an old master that has lost its files": func(t *testing.T) {
			master, replica := newPair(t, nil, nil)
			replica.asSentinel("SLAVEOF NO ONE")
			master.wipe()
			master.run("SET later 1")
			master.asSentinel("SLAVEOF " + replica.words())
			master.wantFollowing("plan")
			master.wantSetAside("later")
		},
		"a master that saves nothing": func(t *testing.T) {
			master, replica := newPair(t, savesNothing, nil)
			master.wipe()
			replica.wantFollowing()
			replica.wantSetAside("plan")
			master.wantServing()
		},
		"a replica that saves nothing": func(t *testing.T) {
			master, replica := newPair(t, nil, savesNothing)
			master.wipe()
			replica.wantFollowing()
			if files, _ := os.ReadDir(replica.dir); len(files) > 0 {
				t.Errorf("the replica has written %v", files)
			}
		},
	})
}

// Crashes of the master must not push out the keys that it has lost, although those are the oldest and the fewest.
func TestRollbacksKeepTheOnlyCopy(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		master, replica := newPair(t, nil, nil)
		master.wipe()
		replica.wantHoldingOut()
		replica.run("REPLICAOF " + master.words())
		replica.wantFollowing()
		for i := range 4 {
			master.run("DEL later")
			behind := master.copyDir()
			master.run("SET later " + strings.Repeat(strconv.Itoa(i), 100))
			settle()
			master.startWith(behind, true)
			replica.wantFollowing()
		}
		replica.wantSetAside("later", "plan", "later")
	})
}

func TestRollbackWaitsForItsFile(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		master, replica := newPair(t, nil, nil)
		behind := master.copyDir()
		master.run("SET later 1")
		settle()
		dir := replica.dir
		replica.run("CONFIG SET appendonly no")
		if err := os.Rename(dir, dir+".away"); err != nil {
			t.Fatal(err)
		}
		master.startWith(behind, true)
		settle()
		replica.wantKeys("later", "plan")
		if got := replica.run("INFO health"); !strings.Contains(got, "cannot set them aside") {
			t.Errorf("the replica does not say why it waits: %s", got)
		}
		if err := os.Rename(dir+".away", dir); err != nil {
			t.Fatal(err)
		}
		settle()
		replica.wantFollowing("plan")
		replica.wantSetAside("later plan")
	})
}
