package resp

import "strconv"

// AppendCommand appends a command as a client sends it, which is also its form in an AOF and a replication stream.
func AppendCommand[Word string | []byte](dst []byte, words []Word) []byte {
	dst = append(strconv.AppendInt(append(dst, '*'), int64(len(words)), 10), '\r', '\n')
	for _, word := range words {
		dst = AppendBulk(dst, word)
	}
	return dst
}

// AppendBulk appends an argument of a command.
func AppendBulk[Word string | []byte](dst []byte, argument Word) []byte {
	if n := len(argument); 10 <= n && n < 100 { // as most keys are
		dst = append(dst, '$', byte('0'+n/10), byte('0'+n%10), '\r', '\n')
	} else {
		dst = append(strconv.AppendInt(append(dst, '$'), int64(n), 10), '\r', '\n')
	}
	return append(append(dst, argument...), '\r', '\n')
}
