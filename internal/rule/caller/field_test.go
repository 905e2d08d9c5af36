package caller

import "testing"

func TestFieldValue(t *testing.T) {
	for _, c := range []struct {
		name, usual string
		others      []string
	}{
		{"authorization", "Bearer t", []string{"bearer t", "BEARER   t", "Bearer\tt", " Bearer t "}},
		{"authorization", "Bearer T", nil},
		{"authorization", "Basic dTpwdw==", []string{"basic dTpwdw", "Basic dTpwdx="}},
		{"authorization", "Basic ?", nil},
		{"authorization", "AWS4-HMAC-SHA256 a,  b", []string{"AWS4-HMAC-SHA256  a,  b"}},
		{"authorization", "bearer", nil},
		{"proxy-authorization", "Bearer t", []string{"bearer  t"}},
		{"x-api-key", "bearer  t", []string{"bearer  t\t"}},
		{"user-bin", " a ", nil},
		{"host", "shop.example", []string{"SHOP.example.", "shop.example:8443", "shop.example:", "shop.example:1:2", "shop.example,a"}},
		{"host", "2001:db8::1", []string{"[2001:DB8::1]", "[2001:db8::1]:443"}},
	} {
		for _, value := range append(c.others, c.usual) {
			if got := FieldValue(c.name, value); got != c.usual {
				t.Errorf("%s: %q gave %q, want %q", c.name, value, got, c.usual)
			}
		}
	}
}
