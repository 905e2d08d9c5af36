package server

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/aclcmd"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/clustercmd"
	"github.com/cellserver/cellserver/internal/server/cmdinfo"
	"github.com/cellserver/cellserver/internal/server/keycmd"
	"github.com/cellserver/cellserver/internal/server/policycmd"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/resp"
	"strings"
)

// handlers binds functions to the rows of the command table, by full name. A container that does nothing by itself has no
// function.
var handlers = join(
	ownHandlers,
	adapt(keycmd.Handlers, onKeys),
	adapt(cmdinfo.Handlers, onTable),
	adapt(aclcmd.Handlers, onUsers),
	adapt(clustercmd.Handlers, onNode),
	adapt(stats.Handlers, onStats),
)

// ownHandlers are those in this package.
var ownHandlers = map[string]handler{
	"cl.throttle":  {decide: (*engine.Engine).Throttle},
	"cl.probe":     {decide: (*engine.Engine).Probe},
	"cl.take":      {keyed: take},
	"cl.debit":     {decide: (*engine.Engine).Debit},
	"cl.pthrottle": {decide: (*engine.Engine).Check, unit: gcra.Milliseconds},
	"cl.pprobe":    {decide: (*engine.Engine).Probe, unit: gcra.Milliseconds},
	"cl.ptake":     {keyed: take, unit: gcra.Milliseconds},
	"cl.pdebit":    {decide: (*engine.Engine).Debit, unit: gcra.Milliseconds},
	"cl.mthrottle": {keyed: answerAll, parse: parseSeveral},
	"cl.mprobe":    {keyed: answerAll, parse: parseSeveral},
	"cl.schedule":  {keyed: scheduleCall, arguments: limitArguments + " <quantity> <max_wait_ms>"},
	"cl.pschedule": {keyed: scheduleCall, arguments: limitArguments + " <quantity> <max_wait_ms>", unit: gcra.Milliseconds},
	"cl.acquire":   {keyed: acquire, arguments: "<key> <limit> <ttl_ms> <id>"},
	"cl.renew":     {keyed: renew, arguments: "<key> <ttl_ms> <id>"},
	"cl.release":   {keyed: releasePermit, arguments: "<key> <id>"},
	"cl.inspect":   {keyed: inspect, arguments: limitArguments},
	"cl.top":       {local: top},

	"cl.check":  onIdentity((*policycmd.Service).Check, "<id> <policy> <quantity> [<policy> <quantity> ...] [NOBAN]").prepared(false).checking(),
	"cl.charge": onIdentity((*policycmd.Service).Charge, "<id> <policy> <quantity> [AGO <milliseconds>]").prepared(true),
	"cl.mcheck": onTriples(policycmd.MCheck, "<caller> <limit> <quantity> [<caller> <limit> <quantity> ...] [NOBAN]"),
	"cl.reserve": onTriples(policycmd.Reserve,
		"<ticket> <ttl_ms> <caller> <limit> <quantity> [<caller> <limit> <quantity> ...] [NOBAN]"),
	"cl.settle": onTriples(policycmd.Settle,
		"<ticket> <ttl_ms> <age_ms> <caller> <limit> <cost> [<caller> <limit> <cost> ...]"),
	"cl.usage": onIdentity((*policycmd.Service).Usage, "<id> [<policy> ...]").readingTickets(),
	"cl.reset": onIdentity((*policycmd.Service).Reset, "<id> [<policy> [BAN | <limit> <used>]]").logged(),
	"cl.unassign": onIdentity((*policycmd.Service).Unassign,
		"<id> PLAN [LASTING] | CYCLE | LIMIT <policy> <limit> | EXTRA <policy> <limit> | BLOCK | EXEMPT | ALL").logged(),
	"cl.assign": onIdentity((*policycmd.Service).Assign,
		"<id> PLAN <name> | CYCLE <day> | LIMIT <policy> <limit> <rule> | EXTRA <policy> <limit> <amount> | BLOCK | EXEMPT "+
			"[EX <seconds> | EXAT <unix-time>]").logged(),
	"cl.scan": {local: scanIdentities,
		arguments: "<cursor> [PLAN <name> | BLOCKED | BANNED | EXEMPT | OVERRIDDEN | USED <percent>] [COUNT <n>]"},
	"cl.policy|list": {local: policyList},
	"cl.policy|load": {local: policyLoad},

	"keys":         {local: keys},
	"scan":         {local: scan},
	"randomkey":    {local: randomKey},
	"dbsize":       {local: dbSize},
	"flushdb":      {local: flushDB},
	"flushall":     {local: flushAll},
	"save":         {own: save},
	"bgsave":       {own: backgroundSave},
	"bgrewriteaof": {own: backgroundRewrite},
	"lastsave":     {local: lastSave},
	"swapdb":       {local: swapDB},

	"multi":   {own: multi},
	"exec":    {own: exec},
	"discard": {own: discard},
	"watch":   {own: watch},
	"unwatch": {own: unwatch},

	"eval":          {own: eval},
	"evalsha":       {own: evalSHA},
	"eval_ro":       {own: evalReadOnly},
	"evalsha_ro":    {own: evalSHAReadOnly},
	"script|load":   {own: scriptLoad},
	"script|exists": {own: scriptExists},
	"script|flush":  {own: scriptFlush},
	"script|kill":   {own: scriptKill},

	"ping":                {local: ping},
	"echo":                {local: echo},
	"quit":                {own: quit},
	"select":              {local: selectDB},
	"auth":                {own: auth},
	"hello":               {own: hello},
	"reset":               {own: reset},
	"client|id":           {own: clientID},
	"client|setname":      {own: clientSetName},
	"client|getname":      {own: clientGetName},
	"client|setinfo":      {own: clientSetInfo},
	"client|info":         {own: clientInfo},
	"client|list":         {own: clientList},
	"client|no-evict":     {own: clientNoEvict},
	"client|no-touch":     {own: clientNoTouch},
	"client|tracking":     {own: clientTracking},
	"client|trackinginfo": {own: clientTrackingInfo},
	"client|getredir":     {own: clientGetRedir},
	"client|reply":        {own: clientReply},
	"client|kill":         {own: clientKill},
	"client|pause":        {own: clientPauseFor},
	"client|unpause":      {own: clientUnpause},
	"client|caching":      {own: clientCaching},
	"client|unblock":      {own: clientUnblock},

	"role":      {own: role},
	"replicaof": {own: replicaOf},
	"slaveof":   {own: replicaOf},
	"failover":  {own: failOver},
	"replconf":  {own: replConf},
	"psync":     {own: psync},
	"sync":      {own: syncAll},

	"migrate":     {local: migrateKeys},
	"readonly":    {local: readOnly},
	"readwrite":   {local: readWrite},
	"asking":      {local: asking},
	"cluster|bus": {own: clusterBus},

	"acl|dryrun": {own: aclDryRun},
	"acl|whoami": {own: aclWhoAmI},

	"time":             {local: timeOfStore},
	"info":             {local: infoAll},
	"config|get":       {own: configGet},
	"config|set":       {own: configSet},
	"config|rewrite":   {own: configRewrite},
	"config|resetstat": {own: configResetStat},
	"module|list":      {own: moduleList},
	"module|load":      {own: moduleLoad},
	"module|loadex":    {own: moduleLoadEx},
	"module|unload":    {own: moduleUnload},

	"latency|histogram":   {own: latencyHistogram},
	"memory|stats":        {local: memoryStats},
	"memory|doctor":       {local: memoryDoctor},
	"memory|purge":        {local: memoryPurge},
	"memory|malloc-stats": {local: memoryMallocStats},
	"debug":               {own: runDebug},
	"lolwut":              {local: lolwut},
	"wait":                {own: wait},
	"waitaof":             {own: waitAOF},

	"subscribe":            {own: subscribeTo(plainChannel)},
	"unsubscribe":          {own: unsubscribeFrom(plainChannel)},
	"psubscribe":           {own: subscribeTo(channelPattern)},
	"punsubscribe":         {own: unsubscribeFrom(channelPattern)},
	"ssubscribe":           {own: subscribeTo(shardChannel)},
	"sunsubscribe":         {own: unsubscribeFrom(shardChannel)},
	"publish":              {local: publishTo(plainChannel)},
	"spublish":             {local: publishTo(shardChannel)},
	"pubsub|channels":      {local: listChannels(plainChannel)},
	"pubsub|numsub":        {local: countSubscribers(plainChannel)},
	"pubsub|numpat":        {local: pubsubNumPat},
	"pubsub|shardchannels": {local: listChannels(shardChannel)},
	"pubsub|shardnumsub":   {local: countSubscribers(shardChannel)},

	"monitor":  {own: monitor},
	"shutdown": {own: shutdown},
}

// newOperations binds the functions to a server's command table.
func newOperations(config *Config) *operations {
	o := &operations{names: command.NewTable()}
	for _, row := range command.All() {
		cmd := &operation{Command: *row, handler: handlers[row.FullName()], fullName: row.FullName()}
		cmd.sparesPolicies = config.PolicyFile != "" && cmd.Has(command.Module) && cmd.Has(command.Write) &&
			!cmd.isOnIdentity && cmd.verb == 0
		cmd.mayAdd = cmd.Has(command.DenyOOM | command.Lengthens)
		cmd.errArity = argv.ReplyError(resp.WrongArity(cmd.fullName))
		if cmd.Has(command.Module) {
			cmd.errArity = usage(cmd)
		}
		if config.ConstantReply && cmd.decide != nil {
			cmd.decide = decideConstant
		}
		if cmd.Keys.Access&command.RM != 0 { // it only removes its keys
			cmd.handler = cmd.loggingDeletions(strings.ToUpper(cmd.fullName))
		}
		if cmd.Has(command.MustPersist) {
			cmd.handler = cmd.staged()
		}
		cmd.gates = gatesOf(cmd)
		o.all = append(o.all, cmd)
	}
	return o
}
