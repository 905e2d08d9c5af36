package textfile

import "regexp"

// Four groups with points are an IP address.
var reformatted = regexp.MustCompile(`^(\d([.,]\d+)?[Ee]\+\d+|\d+[.,]0+|\d{1,3}([,' ]\d{3})+([.,]0+)?|\d{1,3}(\.\d{3}){1,2}(,0+)?|` +
	`\d\d?-(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)|#N/A|#NAME\?|#(REF|VALUE|NUM|NULL|DIV/0)!|###+|NULL|\\N)$`)

// LooksReformatted reports whether a cell looks like what a spreadsheet or an export makes of an ID
// that it takes for a number, a date or a formula.
func LooksReformatted(cell string) bool { return reformatted.MatchString(cell) }
