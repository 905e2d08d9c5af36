package web

import (
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/policy/verdict"
)

// This file puts the sentences of package verdict into the page's form.

// A pageVerdict is the banner above a customer or a key.
type pageVerdict struct {
	Tone  string `json:"tone"` // good, warn, bad or plain
	Title string `json:"title"`
	// Each line consists of strings, which the page shows as text, and Unix milliseconds, which it writes as
	// dates in the browser's time zone.
	Lines [][]any `json:"lines"`
}

// dateMark stands around the Unix milliseconds in a sentence. No name there can contain it: a policy's has no
// control characters, and describe.Name escapes those of a key.
const dateMark = "\x00"

func pageWording(now time.Time) verdict.Wording {
	return verdict.Wording{Now: now, Caller: "customer", OpenQuote: "“", CloseQuote: "”", Moment: func(at time.Time) string {
		return dateMark + strconv.FormatInt(at.UnixMilli(), 10) + dateMark
	}}
}

// forPage converts a verdict that was written with pageWording.
func forPage(v verdict.Verdict, tone string) pageVerdict {
	page := pageVerdict{Tone: tone, Title: v.Title, Lines: [][]any{}}
	for _, reason := range v.Reasons {
		var line []any
		for i, part := range strings.Split(reason, dateMark) {
			if millis, err := strconv.ParseInt(part, 10, 64); i%2 == 1 && err == nil {
				line = append(line, millis)
			} else {
				line = append(line, part)
			}
		}
		page.Lines = append(page.Lines, line)
	}
	return page
}
