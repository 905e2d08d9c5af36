package persistence

import (
	"fmt"

	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// An Origin names the start without data from which a server's keys descend. It stays with the keys in
// snapshots, in the bases of the AOF and in full resyncs, so all copies of them have the same one, through
// any number of restarts and failovers. The keys of a cluster have revisions instead, and the zero value.
type Origin struct {
	// ID is random. It is 0 if no such start is known, as for keys that come from Redis.
	ID uint64
	// Nanos is the store's clock at that start. With the ID 0, it is a time at which the keys existed.
	Nanos int64
}

const (
	// auxOrigin is the name of the field with an Origin. Redis and earlier releases ignore it.
	auxOrigin    = "cellserver-origin"
	originFormat = "%x:%d"
	originBytes  = 40 // enough for both numbers
)

// IsZero reports whether nothing is known of the keys' origin.
func (o Origin) IsZero() bool { return o == Origin{} }

// String returns the text that files store, such as 9f86d081884c7d65:1767225600000000000.
func (o Origin) String() string { return fmt.Sprintf(originFormat, o.ID, o.Nanos) }

// ParseOrigin returns the zero value for a text that is no origin.
func ParseOrigin(text string) (o Origin) {
	if _, err := fmt.Sscanf(text, originFormat, &o.ID, &o.Nanos); err != nil {
		return Origin{}
	}
	return o
}

func (w *RDBWriter) origin(o Origin) {
	if !o.IsZero() {
		w.aux(auxOrigin, o.String())
	}
}

// WriteOrigin records the origin of the keys, before the first entry. The header cannot do that for a base,
// since a full resync may replace the keys while the rewrite is beginning.
func (r *Rewrite) WriteOrigin(o Origin) { r.base.writer.origin(o) }

// PeekOrigin returns the origin that an RDB file records, and the file's size.
func PeekOrigin(fsys vfs.FS, path string) (o Origin, size int64, err error) {
	file, size, err := openSized(fsys, path)
	if err != nil {
		return o, 0, err
	}
	defer file.Close()
	r, _ := readMetadata(file) // a damaged file has no origin
	return r.found.Origin, size, nil
}
