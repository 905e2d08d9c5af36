package caller

import (
	"encoding/base64"
	"net/netip"
	"strings"
)

// schemes has the usual spelling of common authentication schemes. Others keep their case: their
// usual spelling, whose stored key must stay, is not known.
var schemes = []string{
	"Bearer", "Basic", "Token", "ApiKey", "Api-Key", "Digest", "DPoP", "Negotiate", "NTLM", "OAuth",
}

// FieldValue returns the usual spelling of the value of a header or metadata field, whose name is in
// lower case.
func FieldValue(name, value string) string {
	if strings.HasSuffix(name, "-bin") { // gRPC's binary values
		return value
	}
	switch value = strings.Trim(value, " \t"); {
	case name == "host":
		return Host(value)
	case HasCredentials(name):
		return credentials(value)
	}
	return value
}

// HasCredentials reports whether the values of a header begin with an authentication scheme.
func HasCredentials(name string) bool {
	return strings.EqualFold(name, "Authorization") || strings.EqualFold(name, "Proxy-Authorization")
}

func credentials(value string) string {
	space := strings.IndexAny(value, " \t")
	if space < 0 {
		return value
	}
	scheme, rest := value[:space], strings.TrimLeft(value[space:], " \t")
	for _, usual := range schemes {
		if strings.EqualFold(scheme, usual) {
			scheme = usual
		}
	}
	if scheme == "Basic" { // many decoders ignore the padding, and the spare bits before it
		if decoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(rest, "=")); err == nil {
			rest = base64.StdEncoding.EncodeToString(decoded)
		}
	}
	return scheme + " " + rest
}

// Host returns the name in a Host header, in lower case and without a final dot. The port is left
// out, since a client can write any.
func Host(value string) string {
	value, _, _ = strings.Cut(value, ",") // passed on in X-Forwarded-Host, it is read as a list
	return strings.ToLower(strings.Trim(WithoutPort(value), ". \t"))
}

// WithoutPort returns the name or address in a Host header, without a port or brackets.
func WithoutPort(host string) string {
	if rest, ok := strings.CutPrefix(host, "["); ok {
		host, _, _ = strings.Cut(rest, "]")
		return host
	}
	name, port, _ := strings.Cut(host, ":")
	if strings.Contains(port, ":") {
		if _, err := netip.ParseAddr(host); err == nil {
			return host
		}
	}
	return name
}
