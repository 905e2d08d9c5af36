package script

// jsonOptions are what a script can set of cjson, for the rest of its run.
type jsonOptions struct {
	encodeInvalid  invalidNumbers
	decodeInvalid  bool
	sparseConvert  bool
	sparseRatio    int
	sparseSafe     int
	encodeMaxDepth int
	decodeMaxDepth int
	digits         int
	keepBuffer     bool
	marksArrays    bool
}

// jsonArrayMark is the field of a metatable that makes cjson encode a table as an array, even an empty
// one. Decoded arrays get it after cjson.decode_array_with_array_mt(true).
const jsonArrayMark = "__is_cjson_array"

// invalidNumbers says what becomes of infinities and NaN.
type invalidNumbers int

const (
	invalidRefused invalidNumbers = iota
	invalidAllowed
	invalidNull
)

var defaultJSON = jsonOptions{
	decodeInvalid: true, sparseRatio: 2, sparseSafe: 10,
	encodeMaxDepth: 1000, decodeMaxDepth: 1000, digits: numberDigits, keepBuffer: true,
}
