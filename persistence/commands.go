package persistence

import "strconv"

// Commands encodes effects as commands, by which any Redis repeats them. A log consists of such commands, and so does what a
// master sends to its replicas. Reset makes an empty one.
type Commands struct {
	Bytes []byte
	Count int // of the commands, without SELECT

	db      int // that the last SELECT has chosen; -1: there was none
	firstDB int // that the first SELECT has chosen
	lead    int // length of the SELECT that the commands begin with
}

// Reset drops the commands but keeps the memory.
func (c *Commands) Reset() { *c = Commands{Bytes: c.Bytes[:0], db: -1} }

// Set encodes that the key has this TAT.
func (c *Commands) Set(db int, key []byte, tatNanos int64) {
	c.choose(db)
	c.Bytes = appendBulk(append(c.Bytes, "*5\r\n$3\r\nSET\r\n"...), key)
	if tatNanos >= firstUsualTAT {
		c.Bytes = appendUsualTAT(c.Bytes, tatNanos)
		return
	}
	c.number(tatNanos)
	c.Bytes = append(c.Bytes, "$4\r\nPXAT\r\n"...)
	c.number(ExpiryMillis(tatNanos))
}

const (
	// usualTAT is what follows the key in a SET, with zeros for the digits.
	usualTAT = "$19\r\n0000000000000000000\r\n$4\r\nPXAT\r\n$13\r\n0000000000000\r\n"
	// firstUsualTAT is the first TAT with 19 digits, of the year 2001.
	firstUsualTAT = 1e18

	tatAt, pxatAt = len("$19\r\n"), len(usualTAT) - len("0000000000000\r\n")
	millisDigits  = 13
)

// appendUsualTAT appends what Set would for a TAT of 19 digits, in a third of the time: the expiry has the same digits as the TAT.
func appendUsualTAT(dst []byte, tatNanos int64) []byte {
	dst = append(dst, usualTAT...)
	words := dst[len(dst)-len(usualTAT):]
	tat, nanos := uint64(tatNanos), uint64(tatNanos)%1e6
	putDigits(words[tatAt:tatAt+7], tat/1e12) // in three parts, which the processor works on at the same time
	putDigits(words[tatAt+7:tatAt+millisDigits], tat/1e6%1e6)
	putDigits(words[tatAt+millisDigits:tatAt+millisDigits+6], nanos)
	expiry := words[pxatAt : pxatAt+millisDigits]
	copy(expiry, words[tatAt:])
	for i := len(expiry) - 1; nanos > 0; i-- { // rounded up, as ExpiryMillis does
		if expiry[i] < '9' {
			expiry[i]++
			break
		}
		expiry[i] = '0'
	}
	return dst
}

// putDigits fills dst with the last digits of n.
func putDigits(dst []byte, n uint64) {
	const pairs = "00010203040506070809101112131415161718192021222324252627282930313233343536373839404142434445464748495051525354555657585960616263646566676869707172737475767778798081828384858687888990919293949596979899"
	i := len(dst)
	for ; i > 1; i -= 2 {
		pair := n % 100 * 2
		n /= 100
		dst[i-2], dst[i-1] = pairs[pair], pairs[pair+1]
	}
	if i == 1 {
		dst[0] = byte('0' + n%10)
	}
}

// SetString encodes that the key has this value, and an expiry in Unix milliseconds or NoExpiry.
func (c *Commands) SetString(db int, key, value []byte, expiryMillis int64) {
	c.choose(db)
	if expiryMillis == NoExpiry {
		c.Bytes = appendBulk(appendBulk(append(c.Bytes, "*3\r\n$3\r\nSET\r\n"...), key), value)
		return
	}
	c.Bytes = appendBulk(appendBulk(append(c.Bytes, "*5\r\n$3\r\nSET\r\n"...), key), value)
	c.Bytes = append(c.Bytes, "$4\r\nPXAT\r\n"...)
	c.number(expiryMillis)
}

// Delete encodes that the key is gone.
func (c *Commands) Delete(db int, key []byte) {
	c.choose(db)
	c.Bytes = appendBulk(append(c.Bytes, "*2\r\n$3\r\nDEL\r\n"...), key)
}

// Flush encodes that a database was emptied.
func (c *Commands) Flush(db int) {
	c.choose(db)
	c.Bytes = append(c.Bytes, "*1\r\n$7\r\nFLUSHDB\r\n"...)
}

// Swap encodes that two databases were swapped.
func (c *Commands) Swap(a, b int) {
	c.Count++
	c.Bytes = append(c.Bytes, "*3\r\n$6\r\nSWAPDB\r\n"...)
	c.number(int64(a))
	c.number(int64(b))
}

// Add encodes a command that changes no key.
func (c *Commands) Add(words [][]byte) {
	c.Count++
	c.Bytes = AppendCommand(c.Bytes, words)
}

// choose encodes a SELECT, unless the database is the one that the next command will be executed in anyway.
func (c *Commands) choose(db int) {
	c.Count++
	if db == c.db {
		return
	}
	first := len(c.Bytes) == 0
	c.db = db
	c.Bytes = append(c.Bytes, "*2\r\n$6\r\nSELECT\r\n"...)
	c.number(int64(db))
	if first {
		c.firstDB, c.lead = db, len(c.Bytes)
	}
}

// After returns the commands for a reader that is in a database already, -1 if that is unknown: first a SELECT, empty if it is
// not necessary, then the others. Afterwards, the reader is in the database that after names.
func (c *Commands) After(db int) (selects, others []byte, after int) {
	selects, others = c.Bytes[:c.lead], c.Bytes[c.lead:]
	if c.lead > 0 && c.firstDB == db {
		selects = nil
	}
	if c.db >= 0 {
		db = c.db
	}
	return selects, others, db
}

// number appends an argument that is an integer.
func (c *Commands) number(n int64) {
	var digits [20]byte
	c.Bytes = appendBulk(c.Bytes, strconv.AppendInt(digits[:0], n, 10))
}

// appendBulk appends an argument of a command.
func appendBulk[Word string | []byte](dst []byte, argument Word) []byte {
	dst = strconv.AppendInt(append(dst, '$'), int64(len(argument)), 10)
	dst = append(append(dst, '\r', '\n'), argument...)
	return append(dst, '\r', '\n')
}

// AppendCommand appends a command in the form that logs and streams have.
func AppendCommand[Word string | []byte](dst []byte, words []Word) []byte {
	dst = append(strconv.AppendInt(append(dst, '*'), int64(len(words)), 10), '\r', '\n')
	for _, word := range words {
		dst = appendBulk(dst, word)
	}
	return dst
}
