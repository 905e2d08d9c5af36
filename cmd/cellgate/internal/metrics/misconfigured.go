package metrics

// A Reason says why the rules could not limit a request as they are meant to.
type Reason uint8

// The reasons.
const (
	UnknownDomain  Reason = iota
	MissingHeader         // a check lacks a header that its rules need
	UntrustedProxy        // a check names a client, and its peer is not trusted to
	ClientIsProxy         // the client of a check has a proxy's address
	BadCost               // a cost that the rules need is missing or malformed
	UnknownPolicy         // a rule names a policy that the store lacks
)

var reasonLabels = [...]string{
	UnknownDomain: "unknown_domain", MissingHeader: "missing_header",
	UntrustedProxy: "untrusted_proxy", ClientIsProxy: "client_is_proxy", BadCost: "bad_cost", UnknownPolicy: "unknown_policy",
}

// String returns the reason as its label has it.
func (r Reason) String() string { return reasonLabels[r] }

// Misconfigured counts a request that the rules could not limit as they are meant to.
func (m *Metrics) Misconfigured(reason Reason) { m.misconfigured[reason].Inc() }
