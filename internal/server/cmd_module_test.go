package server

import "testing"

func TestModuleLoad(t *testing.T) {
	parallel(t)
	const another = "-ERR Error loading the extension. cellserver has no modules; *"
	for _, setting := range []string{"yes", "local"} {
		dialogue{
			{"MODULE LOAD /m/libredis_cell.so", "OK"},
			{"MODULE LOAD /m/libredis_cell.so again", "OK"},
			{"MODULE LOAD redis-cell.dylib", "OK"},
			{"MODULE LOAD /m/RedisCell.so", "OK"},
			{"MODULE LOADEX /m/libredis_cell.so", "OK"},
			{"MODULE LOADEX /m/libredis_cell.so args a b", "OK"},
			{"MODULE LOADEX /m/libredis_cell.so CONFIG a b", "-ERR Error loading the extension. redis-cell has no settings*"},
			{"MODULE LOAD /redis-cell/rejson.so", another},
			{"MODULE LOADEX /m/rejson.so CONFIG a b", another},
			{"MODULE UNLOAD redis-cell", "-ERR Error unloading module: redis-cell's commands are built in"},
			{"MODULE LIST", `[["name" "redis-cell" "ver" 1 "path" "" "args" []]]`},
			{"MULTI", "OK"},
			{"MODULE LOAD /m/libredis_cell.so", "QUEUED"},
			{"CL.THROTTLE k 15 30 60", "QUEUED"},
			{"EXEC", "[OK [0 16 15 -1 2]]"},
			{"DEBUG SLEEP 0", "-ERR DEBUG command not allowed. *"},
			{"ACL SETUSER app on nopass +@all -@admin", "OK"},
			{"AUTH app x", "OK"},
			{"MODULE LOAD /m/libredis_cell.so", "-NOPERM *"},
		}.run(t, dial(t, startServer(t, func(c *Config) { c.EnableModuleCommand = setting })))
	}
}

func TestModuleLoadIsOffByDefault(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, func(c *Config) { c.EnableDebugCommand = debugForAll }))
	c.expect("MODULE LOAD /m/libredis_cell.so", "-"+string(errModuleOff))
}
