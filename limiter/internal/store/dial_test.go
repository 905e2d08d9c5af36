package store

import (
	"cmp"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/limiter/internal/testpipe"
)

func TestHandshake(t *testing.T) {
	const (
		name    = "SETNAME " + clientName
		noHello = "-ERR unknown command `HELLO`, with args beginning with: `3`\r\n"
	)
	type replies = map[string]string // by command; others get OK
	for about, test := range map[string]struct {
		user, password string
		db             int
		replies        replies
		want, wantErr  string
		isLoginError   bool
	}{
		"plain":      {want: "HELLO 3 " + name},
		"password":   {password: "p", want: "HELLO 3 AUTH default p " + name},
		"user":       {user: "u", password: "p", db: 2, want: "HELLO 3 AUTH u p " + name + "; SELECT 2"},
		"only RESP2": {replies: replies{"HELLO": "*2\r\n+proto\r\n:2\r\n"}, want: "HELLO 3 " + name + "; CLIENT " + name},
		"no HELLO": {
			password: "p", db: 2, replies: replies{"HELLO": noHello},
			want: "HELLO 3 AUTH default p " + name + "; SELECT 2; AUTH p; CLIENT " + name + "; SELECT 2",
		},
		"no HELLO, wrong password": {
			user: "u", password: "p", replies: replies{"HELLO": noHello, "AUTH": "-WRONGPASS no\r\n"}, wantErr: "WRONGPASS", isLoginError: true,
		},
		"wrong password": {password: "p", replies: replies{"HELLO": "-WRONGPASS no\r\n"}, wantErr: "WRONGPASS", isLoginError: true},
		"wrong database": {db: 99, replies: replies{"SELECT": "-ERR DB index is out of range\r\n"}, wantErr: "DB index", isLoginError: true},
		"full server":    {replies: replies{"HELLO": "-ERR max number of clients reached\r\n"}, wantErr: "max number"},
		"web server":     {replies: replies{"HELLO": "HTTP/1.1 400\r\n"}, wantErr: "protocol"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var heard []string
			c := &Client{options: testOptions(), login: login{rejected: func(error) {}}}
			c.options.Username, c.options.Password, c.options.DB = test.user, test.password, test.db
			c.options.Dial = func(string) (net.Conn, error) {
				client, server := testpipe.New(1024)
				go serve(server, func(args []string) {
					heard = append(heard, strings.Join(args, " "))
					io.WriteString(server, cmp.Or(test.replies[args[0]], replies{"HELLO": helloReply}[args[0]], "+OK\r\n"))
				})
				return client, nil
			}
			conn, err := c.connect("a:1")
			conn.close()
			synctest.Wait()
			switch got := strings.Join(heard, "; "); {
			case test.wantErr == "" && (err != nil || got != test.want):
				t.Errorf("%s: got %v after %q, want %q", about, err, got, test.want)
			case test.wantErr != "" && (err == nil || !strings.Contains(err.Error(), test.wantErr)):
				t.Errorf("%s: got %v, want %q", about, err, test.wantErr)
			case errors.Is(c.LoginError(), ErrLogin) != test.isLoginError:
				t.Errorf("%s: the login error is %v", about, c.LoginError())
			}
		})
	}
}
