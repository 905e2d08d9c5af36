package slot

// The key of a ticket is cl:{tag}name, with a tag of 3 bytes and a name of 16. Tables keep such keys
// together by slot. Package policy makes them.
const (
	TicketKeyBytes = 24
	TicketNameAt   = len("cl:{tag}")
)

// IsTicket reports whether a key has the form of a ticket's. No key of an identity has, since those go
// on with a colon or a bracket.
func IsTicket(key []byte) bool {
	return len(key) == TicketKeyBytes && string(key[:4]) == "cl:{" && key[TicketNameAt-1] == '}' &&
		key[TicketNameAt] != ':' && key[TicketNameAt] != '[' && key[TicketNameAt] != '('
}
