//go:build !unix

package logging

import "errors"

// openSyslog fails, since this system has no syslog.
func openSyslog(_, _ string) (systemLog, error) {
	return nil, errors.New("this system has no syslog")
}
