package caller

import (
	"fmt"
	"net/netip"
	"strings"
)

// ParseProxies reads the value of --trusted-proxies. An error continues a sentence about the option.
func ParseProxies(text string) ([]netip.Prefix, error) {
	if strings.EqualFold(text, "none") {
		return nil, nil
	}
	var prefixes []netip.Prefix
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item == "" {
			continue
		}
		prefix, err := netip.ParsePrefix(item)
		if err != nil {
			addr, _ := netip.ParseAddr(item)
			prefix = netip.PrefixFrom(addr, addr.BitLen())
		}
		// Peers are compared in their IPv4 form, which a range of mapped addresses would not match.
		if prefix.Addr().Is4In6() {
			prefix = netip.PrefixFrom(prefix.Addr().Unmap(), prefix.Bits()-mappedBits)
		}
		if !prefix.IsValid() {
			return nil, fmt.Errorf("has %q; want addresses or ranges such as 10.0.0.0/8, or none", item)
		}
		prefixes = append(prefixes, prefix.Masked())
	}
	return prefixes, nil
}
