package persistence

import (
	"encoding/binary"
	"strconv"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/resp"
)

// Commands encodes effects as commands, by which any Redis repeats them. A master sends such commands to its
// replicas. Reset makes an empty one.
type Commands struct {
	Bytes []byte
	Count int            // of the commands, without SELECT
	Level eviction.Level // that Set and SetString give their keys

	db      int // that the last SELECT has chosen; -1: there was none
	firstDB int // that the first SELECT has chosen
	lead    int // length of the SELECT that the commands begin with
}

// Reset drops the commands but keeps the memory.
func (c *Commands) Reset() { *c = Commands{Bytes: c.Bytes[:0], db: -1} }

// Set encodes that the key has this TAT.
func (c *Commands) Set(db int, key []byte, tatNanos int64) {
	c.choose(db)
	c.Bytes = resp.AppendBulk(append(c.Bytes, "*5\r\n$3\r\nSET\r\n"...), key)
	if tatNanos >= firstUsualTAT {
		c.Bytes = appendUsualTAT(c.Bytes, tatNanos)
		*(*[4]byte)(c.Bytes[len(c.Bytes)-len("PXAT\r\n$13\r\n0000000000000\r\n"):]) = pxatOfLevel[c.Level%levels]
		return
	}
	c.number(tatNanos)
	c.pxat()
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
	putTAT(words[tatAt:], tatNanos)
	nanos := uint64(tatNanos) % 1e6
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

// putTAT puts the 19 digits of a TAT at the start of dst.
func putTAT(dst []byte, tatNanos int64) {
	high, low := uint64(tatNanos)/1e8, uint64(tatNanos)%1e8
	binary.LittleEndian.PutUint64(dst, eightDigits(high/1e8)>>40)
	binary.LittleEndian.PutUint64(dst[3:], eightDigits(high%1e8))
	binary.LittleEndian.PutUint64(dst[11:], eightDigits(low))
}

// eightDigits returns the digits of n < 1e8, the first in the lowest byte. It halves all groups of
// digits at once: into two of four, four of two, and eight of one.
func eightDigits(n uint64) uint64 {
	fours := n/1e4 | n%1e4<<32
	hundreds := fours * 10486 >> 20 & 0x0000007f_0000007f
	twos := hundreds | (fours-100*hundreds)<<16
	tens := twos * 103 >> 10 & 0x000f_000f_000f_000f
	return tens | (twos-10*tens)<<8 | 0x30303030_30303030
}

// SetString encodes that the key has this value, and an expiry in Unix milliseconds or NoExpiry.
func (c *Commands) SetString(db int, key, value []byte, expiryMillis int64) {
	c.choose(db)
	if expiryMillis == NoExpiry {
		c.Bytes = resp.AppendBulk(resp.AppendBulk(append(c.Bytes, "*3\r\n$3\r\nSET\r\n"...), key), value)
		return
	}
	c.Bytes = resp.AppendBulk(resp.AppendBulk(append(c.Bytes, "*5\r\n$3\r\nSET\r\n"...), key), value)
	c.pxat()
	c.number(expiryMillis)
}

// Delete encodes that the key is gone.
func (c *Commands) Delete(db int, key []byte) {
	c.choose(db)
	c.Bytes = resp.AppendBulk(append(c.Bytes, "*2\r\n$3\r\nDEL\r\n"...), key)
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
	c.Bytes = resp.AppendCommand(c.Bytes, words)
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

// pxat appends that option, spelled as the level has it.
func (c *Commands) pxat() {
	word := &pxatOfLevel[c.Level%levels]
	c.Bytes = append(c.Bytes, '$', '4', '\r', '\n', word[0], word[1], word[2], word[3], '\r', '\n')
}

// number appends an argument that is an integer.
func (c *Commands) number(n int64) {
	var digits [20]byte
	c.Bytes = resp.AppendBulk(c.Bytes, strconv.AppendInt(digits[:0], n, 10))
}
