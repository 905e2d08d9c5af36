package plansync

import (
	"cmp"
	"errors"
	"regexp"
	"strconv"
	"time"
)

var (
	// timestamp splits off a time and an offset, as ISO 8601, databases and spreadsheets write them.
	timestamp = regexp.MustCompile(`^(.+?)(?:(?:T|,? )(\d\d?:\d\d)(?::([0-5]\d)(?:[.,]\d+)?)?(?: ?([AP]M))? ?(?:(Z|UTC|GMT)|([-+]\d\d):?(\d\d)?)?)?$`)
	// unixTime matches seconds or milliseconds from 2001 to 2033. Later ones look like 2026030412.
	unixTime = regexp.MustCompile(`^(1\d{9})(\d{3})?(\.\d+)?$`)

	errNoDate   = errors.New("is not a day of the month: write 1 to 31 or a date, as in 15, 15@Europe/Berlin or 2026-01-15")
	errTwoDates = errors.New("may begin with the day or with the month: export dates as in 2026-01-15")
)

// dateLayouts has both orders of day and month where both are in use. With points, the day comes first.
var dateLayouts = []string{
	"2006-1-2", "2006/1/2", "2006.1.2", "20060102", "2.1.2006", "2. 1. 2006",
	"2 Jan 2006", "2 January 2006", "2-Jan-2006", "Mon, 2 Jan 2006",
	"Jan 2, 2006", "January 2, 2006", "Jan 2 2006", "January 2 2006",
	"2/1/2006", "1/2/2006", "2-1-2006", "1-2-2006",
}

// parseDate reads a date and its time, to the second. isMoment says that the text is a Unix time or has an
// offset, and the result then has that offset. An error continues a sentence about the text.
func parseDate(text string) (date time.Time, isMoment bool, err error) {
	if unix := unixTime.FindStringSubmatch(text); unix != nil {
		seconds, _ := strconv.ParseInt(unix[1], 10, 64)
		return time.Unix(seconds, 0).UTC(), true, nil
	}
	parts := timestamp.FindStringSubmatch(text)
	if parts == nil {
		return date, false, errNoDate
	}
	day, err := parseDay(parts[1])
	if err != nil {
		return date, false, err
	}
	clock, half := cmp.Or(parts[2], "00:00")+":"+cmp.Or(parts[3], "00"), parts[4]
	utc, hours, minutes := parts[5], parts[6], parts[7]
	layout := "2006-01-02 15:04:05 -0700"
	if half != "" {
		layout = "2006-01-02 3:04:05PM -0700"
	}
	date, err = time.Parse(layout, day.Format("2006-01-02 ")+clock+half+" "+cmp.Or(hours, "+00")+cmp.Or(minutes, "00"))
	if err != nil {
		return date, false, errNoDate
	}
	return date, utc+hours != "", nil
}

// parseDay reads a date that has only one meaning.
func parseDay(text string) (time.Time, error) {
	for _, layout := range dateLayouts {
		day, err := time.Parse(layout, text)
		if err != nil {
			continue
		}
		hasTwoOrders := layout == "2/1/2006" || layout == "2-1-2006"
		if hasTwoOrders && day.Day() <= 12 && day.Day() != int(day.Month()) {
			return day, errTwoDates
		}
		return day, nil
	}
	return time.Time{}, errNoDate
}
