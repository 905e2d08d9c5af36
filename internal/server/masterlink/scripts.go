package masterlink

import (
	"bufio"
	"io"

	"github.com/cellserver/cellserver/internal/server/peer"
)

// listScripts tells a master which scripts this server stores, so that a partial resync brings the others.
// It must come between Introduce and Ask, where the master sends nothing but the answer.
func (f *Follower) listScripts(conn io.ReadWriter) error {
	list := f.Scripts.List()
	if list == "" {
		return nil
	}
	_, err := peer.Exchange(conn, bufio.NewReader(conn), "REPLCONF", "capa", list)
	return err
}
