package server

import "testing"

// The replies are those of Valkey 9.1 for server, and of Redis 8.8 for cjson, but for names and versions.
func TestGlobalsOfLaterServers(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, nil))
	const marking = "cjson.decode_array_with_array_mt(true)"
	for _, row := range [][2]string{
		{"return{server.call('INCR','k'),server.pcall('INCR','k'),server.LOG_WARNING}", "[1 2 3]"},
		{"return{server.SERVER_NAME,server.VALKEY_VERSION,server.VALKEY_VERSION_NUM}", `["cellserver" "7.0.15" 458767]`},
		{"return(type(redis.VALKEY_VERSION))", `"nil"`},
		{"server.call=nil", "readonly table"},
		{"return(tostring(os.clock()>0))", `"true"`},
		{"return{(next(os)),type((next(os,'clock')))}", `["clock" "nil"]`},
		{"os.clock=nil", "readonly table"},
		{marking + "return(cjson.encode(cjson.decode('[[],{}]')))", `"[[],{}]"`},
		{"return(cjson.encode(cjson.decode('[[],{}]')))", `"[{},{}]"`},
		{marking + "return{#cjson.encode(cjson.decode('['..('1,'):rep(99999)..'1]'))}", "[200001]"},
		{marking + "getmetatable(cjson.decode('[]')).x=1", "readonly table"},
		{"return(cjson.encode(setmetatable({1,2,a=1},{__is_cjson_array=true})))", `"[1,2]"`},
	} {
		c.expectPart("EVAL "+row[0]+" 0", row[1])
	}
}
