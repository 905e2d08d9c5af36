package settings

import (
	"net/textproto"
	"strings"
)

// forwardedHeaders are those that the shipped proxy files set.
const forwardedHeaders = "method=X-Forwarded-Method,host=X-Forwarded-Host,uri=X-Forwarded-Uri,address=X-Forwarded-For"

// ProxyHeaders has the canonical names of the headers in which a proxy describes a request to /check.
// A name is empty if the proxy sets no such header.
type ProxyHeaders struct {
	Method, Host, URI string
	URL               string // in place of Host and URI
	Address           string
}

// proxyHeaders gives the parts that are not named no default: a header that this proxy does not set
// would come from the client.
func (in *input) proxyHeaders() (h ProxyHeaders) {
	v := in.option("proxy-headers")
	parts := map[string]*string{"method": &h.Method, "host": &h.Host, "uri": &h.URI, "url": &h.URL, "address": &h.Address}
	for _, item := range list(v.text) {
		part, name, _ := strings.Cut(item, "=")
		target, name := parts[strings.ToLower(strings.TrimSpace(part))], strings.TrimSpace(name)
		if target == nil || *target != "" || !httpToken.MatchString(name) {
			in.fail("%s has %q; want method, host, uri, url or address, each once, as in uri=X-Original-URI", v.origin, item)
			return h
		}
		*target = textproto.CanonicalMIMEHeaderKey(name)
	}
	switch {
	case h == ProxyHeaders{}:
		in.reject(v, "at least one header, as in uri=X-Original-URI")
	case h.URL != "" && h.Host+h.URI != "":
		in.fail("%s has url, which stands for host and uri, beside one of those", v.origin)
	}
	return h
}
