package caller

// ShadowPrefix begins the name of each caller in shadow mode, in cellgate and in the Go middleware. So a trial
// changes no usage by which real callers are refused, and bans none of them.
const ShadowPrefix = "shadow:"
