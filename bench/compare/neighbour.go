package main

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"time"
)

// A neighbour is what another process does to a server's disk.
type neighbour int

const (
	noNeighbour  neighbour = iota
	writesAsMuch           // as the records of long-lived calls take
	keepsDiskBusy
	copiesFiles // through the page cache, as a backup does, which slows the fsyncs of other processes
)

// write writes to a file in the folder until ctx ends, and syncs once a second. Unless it copies files, it
// bypasses the page cache where it can, so that it takes little time from the cores.
func (n neighbour) write(ctx context.Context, folder string, callsPerSecond int) error {
	const pieceBytes, fileBytes, recordBytes = 512 << 10, 1 << 30, 21
	if n == noNeighbour {
		return nil
	}
	path := filepath.Join(folder, "neighbour")
	flags := os.O_CREATE | os.O_WRONLY
	if n != copiesFiles {
		flags |= directIO
	}
	file, err := os.OpenFile(path, flags, 0o600)
	if err != nil {
		file, err = os.Create(path)
	}
	if err != nil {
		return err
	}
	defer file.Close()
	piece := make([]byte, pieceBytes) // large enough to begin at a page
	rand.Read(piece)
	due, synced := time.Now(), time.Now()
	for offset := int64(0); err == nil && ctx.Err() == nil; offset = (offset + pieceBytes) % fileBytes {
		_, err = file.WriteAt(piece, offset)
		if err == nil && time.Since(synced) >= time.Second {
			synced, err = time.Now(), file.Sync()
		}
		if n == writesAsMuch {
			due = due.Add(pieceBytes * time.Second / time.Duration(recordBytes*callsPerSecond))
			_ = sleep(ctx, time.Until(due)) // the loop ends with ctx
		}
	}
	return err
}
