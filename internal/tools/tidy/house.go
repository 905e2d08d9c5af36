package tidy

import (
	"path"
	"strings"
)

// house is the policy that a tree is checked against. The test of each rule has its own small one.
type house struct {
	module string
	// places gives the place of each package folder. A name that ends in /* stands for all folders in it that have no place of
	// their own.
	places map[string]place
	// large gives the reason for each file, or path.Match pattern of files, that need not be small text.
	large map[string]string
}

// place is a package's position: it may import from the rows below its own.
type place struct {
	row  int
	only []string // if set, the only allowed imports
	pure bool     // no goroutines, no locks, no I/O
	// clock, if set, is the reason why a package in the rows without a clock has one all the same.
	clock string
}

// outside is the row of packages that may import everything and that nothing imports: benchmarks and tests of the whole.
const outside = -1

// testSupport is the row of packages that only tests, the outside row and other test support may
// import. They are never linked into the server, so they may use the clock and randomness.
const testSupport = -2

// lastClocklessRow is the highest row whose packages take the time as an argument.
const lastClocklessRow = 2

// ofServer are the packages that the server is made of. The library and cellgate have rows of the
// same numbers, so rows alone would not keep them out.
var ofServer = []string{
	"server/internal/*", "internal/*", "acl", "cluster", "command", "config", "engine", "expiry", "gcra",
	"keyspace", "netio", "observe", "persistence", "replication", "resp", "script", "shard", "topology",
}

// ofCommands are the packages that the program cellserver is made of.
var ofCommands = append([]string{"server", "cmd/cellserver/internal/*"}, ofServer...)

// cellserver is the policy of this repository.
var cellserver = house{
	module: "github.com/cellserver/cellserver",
	places: map[string]place{
		"cmd/cellserver":                 {row: 12, only: ofCommands},
		"cmd/cellserver/internal/*":      {row: 11, only: ofCommands},
		"cmd/cellserver/internal/remote": {row: 10, only: ofCommands},
		"cmd/cellserver/internal/cli":    {row: 0},
		"cmd/cellserver/internal/term":   {row: 0},

		"cmd/cellserver/internal/accesslog":  {row: 10, only: ofCommands},
		"cmd/cellserver/internal/container":  {row: 4, only: []string{"config", "internal/bounded"}},
		"cmd/cellserver/internal/rediscli":   {row: 4, only: []string{"resp", "internal/bounded", "internal/quoted"}},
		"cmd/cellserver/internal/redischeck": {row: 4, only: []string{"acl", "command", "config", "keyspace", "internal/storeconn", "cmd/cellserver/internal/term"}},

		"server": {row: 9, only: ofServer},

		"server/internal/metrics":     {row: 8, only: ofServer},
		"server/internal/info":        {row: 7, only: ofServer},
		"server/internal/preflight":   {row: 7, only: ofServer},
		"server/internal/*":           {row: 6, only: ofServer},
		"server/internal/cmdinfo":     {row: 5, only: ofServer},
		"server/internal/drift":       {row: 5, only: ofServer},
		"server/internal/health":      {row: 5, only: ofServer},
		"server/internal/linger":      {row: 5, only: ofServer},
		"server/internal/listen":      {row: 5, only: ofServer},
		"server/internal/notify":      {row: 5, only: ofServer},
		"server/internal/peer":        {row: 5, only: ofServer},
		"server/internal/process":     {row: 5, only: ofServer},
		"server/internal/scriptstore": {row: 5, only: ofServer},
		"server/internal/stats":       {row: 5, only: ofServer},
		"server/internal/argv":        {row: 4, only: ofServer},
		"server/internal/clock":       {row: 4, only: ofServer},
		"server/internal/identity":    {row: 4, only: ofServer},
		"server/internal/logging":     {row: 4, only: ofServer},
		"server/internal/longdouble":  {row: 4, only: ofServer},
		"server/internal/sockmem":     {row: 4, only: ofServer},
		"server/internal/network":     {row: 4, only: ofServer},

		"shard":       {row: 3, only: []string{"engine", "keyspace", "persistence", "replication", "gcra", "internal/slot", "internal/limitstate", "internal/staging", "internal/eviction", "internal/policykey", "internal/spinlock", "internal/invariants"}},
		"topology":    {row: 3, only: []string{"cluster", "internal/*"}},
		"replication": {row: 2, only: []string{"persistence", "resp", "internal/eviction", "internal/revision"}},
		"script":      {row: 2, only: []string{"resp", "internal/scripthook", "internal/scriptlog"}},
		"engine":      {row: 2, only: []string{"gcra", "keyspace", "expiry", "internal/topk", "internal/eviction", "internal/keyindex", "internal/limitstate", "internal/policykey", "internal/slot"}, pure: true},
		"keyspace":    {row: 1, only: []string{"internal/*"}, pure: true},
		"persistence": {row: 1, only: []string{"internal/*", "resp", "gcra"}},
		"config":      {row: 1, only: []string{"internal/*", "resp", "netio"}},
		"acl":         {row: 1, only: []string{"internal/*"}},
		"cluster":     {row: 1, only: []string{"internal/*", "resp"}, pure: true},
		"command":     {row: 1, only: []string{"internal/*", "resp"}, pure: true},
		"observe":     {row: 1, only: []string{"internal/*"}, pure: true},
		"gcra":        {row: 0, pure: true},
		"resp":        {row: 0, pure: true},
		"expiry":      {row: 0, pure: true},
		"netio":       {row: 0, clock: "waits for sockets: accepting pauses after an error, handshakes and last words have deadlines"},
		"internal/*":  {row: 0},

		"internal/boottime":   {row: 0, clock: "is the clock of leases"},
		"internal/keyindex":   {row: 1, only: []string{"internal/prefetch"}, pure: true},
		"internal/eviction":   {row: 0},
		"internal/spinlock":   {row: 0, clock: "bounds how long a waiter is overtaken"},
		"internal/revision":   {row: 0, pure: true},
		"internal/scriptlog":  {row: 0, pure: true},
		"internal/lifecycle":  {row: 0, pure: true},
		"internal/staging":    {row: 1, only: []string{"internal/slab", "internal/eviction"}, pure: true},
		"internal/limitstate": {row: 1, only: []string{"gcra"}, pure: true},
		"internal/calendar":   {row: 1, only: []string{"gcra"}},
		"internal/policy":     {row: 3, only: []string{"gcra", "resp", "internal/calendar", "internal/notation", "internal/limitstate", "internal/slot", "internal/textfile", "internal/prefetch", "internal/policykey"}},
		"internal/keyrule":    {row: 2, only: []string{"gcra", "internal/limitstate"}, pure: true},
		"internal/notation":   {row: 2, only: []string{"gcra", "internal/calendar", "internal/limitstate"}},

		"internal/plansync":  {row: 4, only: []string{"gcra", "internal/calendar", "internal/cgroup", "internal/limitstate", "internal/notation", "internal/policy", "internal/slot", "internal/textfile"}},
		"internal/describe":  {row: 4, only: []string{"gcra", "internal/keyrule", "internal/notation", "internal/policy", "internal/policykey", "internal/topk"}},
		"internal/restore":   {row: 4, only: []string{"engine", "persistence", "internal/cgroup"}},
		"internal/storeconn": {row: 2},

		"limiter/limitertest":    {row: 10, only: []string{"server", "limiter", "limiter/internal/testwatch"}},
		"limiter/httplimit":      {row: 7, only: []string{"limiter", "limiter/internal/middleware"}},
		"limiter/grpclimit":      {row: 7, only: []string{"limiter", "limiter/internal/middleware"}},
		"limiter/promlimit":      {row: 6, only: []string{"limiter", "limiter/internal/shadow"}},
		"limiter":                {row: 5, only: []string{"limiter/internal/*", "engine", "gcra", "keyspace", "internal/slot", "internal/limitstate", "internal/calendar", "internal/notation", "internal/caller", "internal/keyrule", "internal/storeconn", "internal/undo"}},
		"limiter/internal/*":     {row: 3, only: []string{"internal/slot"}},
		"limiter/internal/local": {row: 3, only: []string{"engine", "gcra", "keyspace", "internal/limitstate"}},
		"limiter/internal/store": {row: 3, only: []string{"internal/slot", "internal/storeconn"}},

		"limiter/internal/outbox":       {row: 4, only: []string{"gcra", "internal/keyrule", "limiter/internal/store", "limiter/internal/account"}},
		"limiter/internal/account":      {row: 0},
		"limiter/internal/policymemory": {row: 3, only: []string{"limiter/internal/lastanswer"}},
		"limiter/internal/undecided":    {row: 4, only: []string{"limiter/internal/store"}},
		"limiter/internal/lastanswer":   {row: 2},

		"limiter/internal/middleware": {row: 6, only: []string{"limiter", "limiter/internal/shadow", "gcra", "internal/caller", "internal/keyrule"}},

		"cmd/cellgate":                   {row: 11},
		"cmd/cellgate/internal/service":  {row: 10},
		"cmd/cellgate/internal/*":        {row: 9},
		"cmd/cellgate/internal/gate":     {row: 8},
		"cmd/cellgate/internal/metrics":  {row: 7},
		"cmd/cellgate/internal/rules":    {row: 6, only: []string{"limiter", "gcra", "internal/calendar", "internal/limitstate", "internal/notation", "internal/textfile", "internal/caller", "internal/httproute", "internal/keyrule"}},
		"cmd/cellgate/internal/settings": {row: 6},
		"cmd/cellgate/internal/inflight": {row: 0},

		"internal/chromium":   {row: testSupport},
		"internal/gendoc":     {row: testSupport},
		"internal/oldrelease": {row: testSupport},
		"internal/realredis":  {row: testSupport},
		"internal/respclient": {row: testSupport},
		"internal/testenv":    {row: testSupport},

		"cmd/cellgate/internal/gatetest": {row: testSupport},
		"server/internal/fakenet":        {row: testSupport},
		"server/internal/unittest":       {row: testSupport},

		"bench":   {row: outside},
		"bench/*": {row: outside},

		"server/internal/web/consoletest": {row: outside},

		"bench/internal/loadgen": {row: outside},

		"internal/tools/*":  {row: outside},
		"internal/suites/*": {row: outside},

		"compat_test":                  {row: outside},
		"compat_test/*":                {row: outside},
		"compat_test/internal/harness": {row: testSupport},

		"compat_test/clients/go":          {row: outside}, // a module of its own
		"compat_test/clients/go/limiters": {row: outside},
	},
	large: map[string]string{
		"gcra/testdata/*.gz": "the calls recorded from redis-cell, 21,392 of them",
		"docs/console.png":   "the picture in docs/operate/console.md, by make screenshot",

		"internal/suites/upgrade/testdata/*/*/dump.rdb":        "snapshots written by releases",
		"internal/suites/upgrade/testdata/*/*/appendonlydir/*": "append-only files written by releases",
		"internal/suites/upgrade/testdata/*/*/*.raft/log.db":   "raft logs written by releases",
	},
}

// place returns the place of a package folder.
func (h house) place(folder string) (place, bool) {
	if p, ok := h.places[folder]; ok {
		return p, true
	}
	p, ok := h.places[path.Dir(folder)+"/*"]
	return p, ok
}

// allows reports whether the place's list of imports, if it has one, names the folder.
func (p place) allows(folder string) bool {
	if p.only == nil {
		return true
	}
	for _, name := range p.only {
		if parent, all := strings.CutSuffix(name, "/*"); name == folder || all && path.Dir(folder) == parent {
			return true
		}
	}
	return false
}
