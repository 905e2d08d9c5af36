package container

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// volume is where the image keeps its data.
const volume = "/data"

// checkReadable returns an explained error if the server may not read a file. It is for files whose
// readers word their errors as Redis does, and so drop the cause. Other faults are left to them.
func checkReadable(path string) error {
	if err := readAccess(path); errors.Is(err, fs.ErrPermission) {
		return Explain(&fs.PathError{Op: "open", Path: path, Err: err})
	}
	return nil
}

// An explainedError is a denied permission with its remedy.
type explainedError struct {
	cause  error
	remedy string
}

func (e *explainedError) Error() string { return e.cause.Error() + " (" + e.remedy + ")" }
func (e *explainedError) Unwrap() error { return e.cause }

// Explain adds the remedy to an error that comes from another user's file or folder, once. It
// returns any other error as it is.
func Explain(err error) error {
	denied, hasPath := errors.AsType[*fs.PathError](err)
	if _, explained := errors.AsType[*explainedError](err); explained || !hasPath || !errors.Is(denied, fs.ErrPermission) {
		return err
	}
	// If the file is missing or out of reach, the obstacle is the nearest folder that can be seen.
	path := denied.Path
	uid, gid, found := owner(path)
	for !found && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		uid, gid, found = owner(path)
	}
	var remedy string
	switch {
	case !found || uid == os.Getuid():
		return err
	case uid != 0:
		remedy = fmt.Sprintf(`add the line user: "%d:%d" to the Compose service, or --user %[1]d:%[2]d to docker run`, uid, gid)
	case strings.HasPrefix(path+"/", volume+"/"):
		const asRoot = "--user 0 --cap-add CHOWN --cap-add DAC_OVERRIDE" // the service may have dropped all capabilities
		remedy = fmt.Sprintf("run docker compose run --rm %s --entrypoint chown SERVICE -R %d:%d %s", asRoot, os.Getuid(), os.Getgid(), volume)
	default:
		remedy = "change its owner or its permissions"
	}
	return &explainedError{err, fmt.Sprintf("%s belongs to user %d, but the server runs as %d: %s", path, uid, os.Getuid(), remedy)}
}
