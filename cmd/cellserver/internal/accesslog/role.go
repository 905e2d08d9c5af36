package accesslog

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// The usual names of each role, as plainName writes them. The best comes first.
var (
	addressNames = strings.Fields(`clientip clienthost remoteaddr remoteip remoteaddress downstreamremoteaddress
downstreamremoteaddresswithoutport clientaddr clientaddress clientipaddress calleripaddress ip ipaddress ipaddr sourceip
sourceipaddress sourceaddress srcip cip remotehost address remote client caller`)
	forwardedNames = strings.Fields(`xforwardedfor proxyaddxforwardedfor xforwardfor forwardedfor xff fwd forwarded
cfconnectingip trueclientip xrealip`)
	// startNames are those of the time at which a request came.
	startNames = strings.Fields(`starttimeusec starttimemsec startutc starttime startedat requestcreationtime
edgestarttimestamp requesttimeepoch requesttime requestedat startlocal`)
	timeNames = slices.Concat(startNames, strings.Fields(`msec timeusec timemsec ts timestamp timeiso8601 timelocal datetime
time createdat occurredat eventtime timegenerated date at loggedat`))
	methodNames = strings.Fields("method requestmethod httpmethod clientrequestmethod csmethod verb request requestline routekey")
	pathNames   = strings.Fields(`requesturi clientrequesturi urloriginal originalurl path requestpath clientrequestpath urlpath
xenvoyoriginpath csuristem uri url requesturl httptarget endpoint request requestline resourcepath routekey`)
)

// plainName makes "Client IP", client_ip and ClientIP alike.
func plainName(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}

// A fieldName is what a name says about its field.
type fieldName struct {
	// aliases has the plain name, and then that without each parent in turn. A header's last one lacks
	// nginx's http_, W3C's cs() or Traefik's request_.
	aliases []string

	isHeader     bool // the client has chosen the value
	isForeign    bool // it describes a server, the response or the log's file
	isPositional bool // it says only where the field stands
}

var (
	foreignName = regexp.MustCompile(`(?i)(^|\.)(host|server|service|route|consumer|destination|observer|agent|process|file|` +
		`kubernetes|resource|tries|response|resp_headers|res)\.|(^|[._])(upstream|backend|sent_http)|` +
		`(server|local|host|pod|node|origin|target|dest|dst|^s).?(ip|addr)|^target$|^ServiceAddr$`)
	headerName     = regexp.MustCompile(`^(?i:http_|cs\()(.+)|^request_([A-Z].*)`)
	positionalName = regexp.MustCompile(`^((extra|capture)\d+|vhost|ident|referer|agent)$`)
)

func parseFieldName(name string) *fieldName {
	lower := strings.ToLower(name)
	return &fieldName{
		aliases:      aliasesOf(name),
		isHeader:     strings.Contains(lower, "header") || strings.HasPrefix(lower, "cs("),
		isForeign:    foreignName.MatchString(name),
		isPositional: positionalName.MatchString(name),
	}
}

func aliasesOf(name string) (aliases []string) {
	for more := true; more; _, name, more = strings.Cut(name, ".") {
		aliases = append(aliases, plainName(name))
		if parts := headerName.FindStringSubmatch(name); parts != nil {
			aliases = append(aliases, plainName(parts[1]+parts[2]))
		}
	}
	return aliases
}

// unranked is the rank of a name that is not wanted.
const unranked = 1 << 30

// rank is lower for a name that is less deeply nested, and then for one that is wanted earlier.
func (n *fieldName) rank(wanted ...string) int {
	for depth, alias := range n.aliases {
		if i := slices.Index(wanted, alias); i >= 0 {
			return depth*len(wanted) + i
		}
	}
	return unranked
}

func (n *fieldName) isOneOf(wanted ...string) bool { return n.rank(wanted...) != unranked }

// parsedNames saves parsing a name again for each file or line.
type parsedNames map[string]*fieldName

func (p parsedNames) of(name string) *fieldName {
	n := p[name]
	if n == nil {
		if n = parseFieldName(name); len(p) < maxColumns {
			p[name] = n
		}
	}
	return n
}

// A role is what a field is read for. It keeps to one field, so that a line without that field is not
// read by another.
type role struct {
	option string // that names its field
	given  string // the user's name for the field, or ""
	name   string // of the field, or ""
	sought string // the plain form of given, until a line has had the field
}

// seek looks for a field that the user has named and that no line has had yet.
func (r *role) seek(fields []field, names parsedNames) {
	for _, f := range fields {
		if r.sought != "" && names.of(f.name).isOneOf(r.sought) {
			r.name, r.sought = f.name, ""
		}
	}
}

// value takes the name in any letter case, as HTTP does for a header.
func (r *role) value(fields []field) []byte {
	if r.name == "" {
		return nil
	}
	if value := valueOf(fields, r.name); value != nil {
		return value
	}
	for i := range fields {
		if r.names(&fields[i]) {
			return fields[i].value
		}
	}
	return nil
}

func (r *role) names(f *field) bool {
	return len(f.name) == len(r.name) && (f.name == r.name || strings.EqualFold(f.name, r.name))
}

// missing returns the error for a log that has only other fields.
func (r *role) missing(others string) error {
	if r.given != "" {
		return fmt.Errorf("--%s: found no field %q among: %s", r.option, r.given, others)
	}
	return fmt.Errorf("found no usual field for --%s among: %s", r.option, others)
}
