package script

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file makes random Lua programs whose result is a trace of all that they compute. They stay
// clear of what compat_test/CLAIMS.md lists as different, such as the order of fields, -0 and a fourth
// expression in a for loop.

// prelude has what the programs call. tick ends each of them, and before any limit on depth.
const prelude = `local trace, fuel = {}, 90
local function tick() fuel = fuel - 1 if fuel < 0 then error('out of fuel', 0) end end
local function show(v, depth)
	if type(v) == 'number' then return v ~= v and 'nan' or v == 0 and '0' or string.format('%.17g', v) end
	if type(v) == 'string' then return '"' .. v:gsub('-nan', 'nan') .. '"' end
	if not v or v == true then return tostring(v) end
	if type(v) ~= 'table' or depth == 0 then return type(v) end
	local fields = {}
	for k, x in pairs(v) do fields[#fields+1] = show(k, 0) .. '=' .. show(x, depth-1) end
	table.sort(fields)
	return '{' .. table.concat(fields, ',') .. '}'
end
local function see(...)
	local shown = {}
	for i = 1, select('#', ...) do shown[i] = show(select(i, ...), 2) end
	trace[#trace+1] = table.concat(shown, ' ')
	return ...
end
local function plain(ok, ...)
	if ok then return ok, ... end
	if type((...)) ~= 'string' then return ok, (...) end
	return ok, ((...):gsub('user_script:%d+: ', ''):gsub("%a+ '[^']*' %((a %a+ value)%)", '%1'))
end
local function try(...) return see(plain(pcall(...))) end
local function drive(f, ...)
	local co = coroutine.create(f)
	for i = 1, 4 do see(plain(coroutine.resume(co, select(i, ...)))) end
end
local function upto(n, i) i = (i or 0) + 1 if i <= (n or 2) then return i, -i end end
local events = {}
for _, name in ipairs{'index', 'newindex', 'call', 'add', 'sub', 'mul', 'div', 'mod', 'concat', 'eq', 'lt', 'le'} do
	events['__' .. name] = function(...)
		if name == 'newindex' then rawset({}, select(2, ...)) end -- fails for nil and NaN
		see(name, ...)
		return #trace % 3, name
	end
end
local object, other, kept = setmetatable({}, events), setmetatable({}, events), {}
`

// epilogue calls the closures that have outlived their scopes.
const epilogue = `
for round = 1, 2 do for i = 1, math.min(#kept, 8) do fuel = 5 try(kept[i], round) end end
return table.concat(trace, '\n')`

// A kind is what a variable holds. Without kinds nearly all programs would fail in their first line.
type kind int

const (
	anyKind    kind = iota
	numberKind      // or a string that converts to one
	tableKind
	functionKind
	kinds
)

type binding struct {
	name string
	kind kind
}

// A generator writes one program.
type generator struct {
	*rand.Rand
	scope   []binding // the innermost last
	budget  int       // of statements
	inLoop  bool
	varargs bool
	yields  bool // within the text of a coroutine
}

func randomProgram(seed uint64) string {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	var program strings.Builder
	program.WriteString(prelude)
	for range 4 {
		g.budget = 12
		fmt.Fprintf(&program, "fuel = 90 try(function%s, 1, '2', nil, 4)\n", g.functionBody(3))
	}
	return program.String() + epilogue
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// name has few to choose from, so that variables often shadow each other.
func (g *generator) name() string { return g.pick("a", "b", "c", "d", "e", "f", "g") }

// names declares n new variables of any kind.
func (g *generator) names(n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = g.name()
		g.scope = append(g.scope, binding{names[i], anyKind})
	}
	return names
}

func (g *generator) visible() (bindings []binding) {
	for _, b := range slices.Backward(g.scope) {
		if !slices.ContainsFunc(bindings, func(inner binding) bool { return inner.name == b.name }) {
			bindings = append(bindings, b)
		}
	}
	return bindings
}

// variable returns a variable of a kind, or "" if there is none.
func (g *generator) variable(k kind) string {
	bindings := slices.DeleteFunc(g.visible(), func(b binding) bool { return k != anyKind && b.kind != k })
	if len(bindings) == 0 {
		return ""
	}
	return bindings[g.IntN(len(bindings))].name
}

func (g *generator) seeAll() string {
	var names []string
	for _, b := range g.visible() {
		names = append(names, b.name)
	}
	return "see(" + strings.Join(names, ", ") + ");\n"
}

func (g *generator) functionBody(depth int) string {
	outer := *g
	parameters := g.names(g.IntN(4))
	g.inLoop, g.varargs = false, g.oneIn(2)
	if g.varargs {
		parameters = append(parameters, "...")
		if g.oneIn(6) {
			g.scope, g.varargs = append(g.scope, binding{"arg", anyKind}), false
		}
	}
	body := ""
	if depth > 1 && g.oneIn(16) { // about as many constants as an operand can name
		body = "local _ = {" + numbered("'%d'", constantBit-g.IntN(20), ",") + "};\n"
	}
	body += g.statements(depth)
	if !g.oneIn(4) {
		body += "return " + g.list(g.IntN(4), depth) + "\n"
	}
	g.scope, g.inLoop, g.varargs = outer.scope, outer.inLoop, outer.varargs
	return "(" + strings.Join(parameters, ", ") + ") tick();\n" + body + "end"
}

// statements leaves its variables in scope.
func (g *generator) statements(depth int) string {
	var text strings.Builder
	for n := g.IntN(2 + 3*max(depth, 0)); n > 0 && g.budget > 0; n-- {
		g.budget--
		text.WriteString(g.statement(depth) + ";\n")
	}
	if !g.oneIn(4) {
		text.WriteString(g.seeAll())
	}
	return text.String()
}

func (g *generator) block(depth int) string {
	outer := g.scope
	text := g.statements(depth)
	if g.inLoop && g.oneIn(3) {
		text += "break\n"
	} else if g.oneIn(12) {
		text += "return " + g.list(g.IntN(3), depth) + "\n"
	}
	g.scope = outer
	return text
}

func (g *generator) statement(depth int) string {
	choices := 19
	if depth <= 0 {
		choices = 11 // none with a block
	}
	switch g.IntN(choices) {
	case 0, 1, 2:
		return g.declaration(depth)
	case 3, 4, 5, 6:
		return g.assignment(depth)
	case 7:
		return "see(" + g.list(1+g.IntN(3), depth+1) + ")"
	case 8:
		return g.call(depth)
	case 9:
		return "kept[#kept+1] = function(...) tick(); " + g.assignment(0) + "; " + g.seeAll() + "end"
	case 10:
		return g.definition(depth - 1)
	case 11:
		return "do\n" + g.block(depth-1) + "end"
	case 12, 13:
		text := "if " + g.expression(anyKind, 2) + " then\n" + g.block(depth-1)
		if g.oneIn(3) {
			text += "elseif " + g.expression(anyKind, 2) + " then\n" + g.block(depth-1)
		}
		if g.oneIn(2) {
			text += "else\n" + g.block(depth-1)
		}
		return text + "end"
	case 14:
		return "try(function" + g.functionBody(depth-1) + ", " + g.list(1+g.IntN(3), 1) + ")"
	case 15:
		outer := g.yields
		g.yields = true
		body := g.functionBody(depth - 1)
		g.yields = outer
		return "drive(function" + body + ", " + g.list(1+g.IntN(3), 1) + ")"
	}
	return g.loop(depth - 1)
}

func (g *generator) declaration(depth int) string {
	if g.oneIn(3) {
		values := g.list(g.IntN(4), depth)
		return strings.TrimSuffix("local "+strings.Join(g.names(1+g.IntN(4)), ", ")+" = "+values, " = ")
	}
	var bindings []binding
	var names, values []string
	for range 1 + g.IntN(3) {
		b := binding{g.name(), kind(g.IntN(int(kinds)))}
		bindings, names, values = append(bindings, b), append(names, b.name), append(values, g.expression(b.kind, depth))
	}
	g.scope = append(g.scope, bindings...)
	return "local " + strings.Join(names, ", ") + " = " + strings.Join(values, ", ")
}

func (g *generator) assignment(depth int) string {
	var targets, values []string
	typed := 0 // so many values are needed to keep the kinds
	for i := range 1 + g.IntN(2)*g.IntN(4) {
		target := binding{name: g.field(1)}
		if bindings := g.visible(); len(bindings) > 0 && !g.oneIn(3) {
			target = bindings[g.IntN(len(bindings))]
		} else if g.oneIn(40) {
			target.name = g.pick("KEYS", "missing") // fails, but only in its turn
		}
		if target.kind != anyKind {
			typed = i + 1
		}
		targets, values = append(targets, target.name), append(values, g.expression(target.kind, g.IntN(max(depth, 0)+2)))
	}
	if g.oneIn(3) {
		values = append(values[:typed], g.list(1+g.IntN(3), depth))
	}
	return strings.Join(targets, ", ") + " = " + strings.Join(values, ", ")
}

func (g *generator) definition(depth int) string {
	if table := g.variable(tableKind); table != "" && g.oneIn(2) {
		if g.oneIn(2) {
			return "function " + table + ".x" + g.functionBody(depth)
		}
		g.scope = append(g.scope, binding{"self", anyKind})
		body := g.functionBody(depth)
		g.scope = g.scope[:len(g.scope)-1]
		return fmt.Sprintf("function %s:m%s see(%[1]s:m(%[3]s))", table, body, g.list(g.IntN(3), 1))
	}
	if name := g.variable(functionKind); name != "" && g.oneIn(3) {
		return "function " + name + g.functionBody(depth)
	}
	name := g.name()
	g.scope = append(g.scope, binding{name, functionKind})
	return "local function " + name + g.functionBody(depth)
}

func (g *generator) loop(depth int) string {
	outer := *g
	defer func() { g.scope, g.inLoop = outer.scope, outer.inLoop }()
	g.inLoop = true
	switch g.IntN(5) {
	case 0:
		return "do local n = 0 while n < 3 and (" + g.expression(anyKind, 2) + ") do n = n + 1;\n" + g.block(depth) + "end end"
	case 1:
		return "do local n = 0 repeat n = n + 1;\n" + g.statements(depth) + "until n > 2 or " + g.expression(anyKind, 2) + " end"
	case 2:
		bounds := g.expression(numberKind, 1) + ", " + g.expression(numberKind, 1) + g.pick("", "", ", 2", ", -1", ", '1.5'")
		g.scope = append(g.scope, binding{g.name(), numberKind})
		return "for " + g.scope[len(g.scope)-1].name + " = " + bounds + " do tick();\n" + g.block(depth) + "end"
	case 3:
		iterator := "function" + g.functionBody(depth) + g.pick("", ", "+g.list(1+g.IntN(2), 1))
		return "for " + strings.Join(g.names(1+g.IntN(3)), ", ") + " in " + iterator + " do\n" + g.block(depth) + "end"
	}
	iterator := g.pick("upto", "upto, 3", "upto, 3, 1", "see(upto, 3)", "(see(upto, 3))", "next, {7, 8}",
		"ipairs{"+g.list(g.IntN(4), 1)+"}")
	return "for " + strings.Join(g.names(1+g.IntN(4)), ", ") + " in " + iterator + " do\n" + g.block(depth) + "end"
}

// list is n expressions, of which the last often has several values or none.
func (g *generator) list(n, depth int) string {
	values := make([]string, n)
	for i := range values {
		if i == n-1 && g.oneIn(2) {
			values[i] = g.multiple(depth - 1)
		} else {
			values[i] = g.expression(anyKind, depth-1)
		}
	}
	return strings.Join(values, ", ")
}

func (g *generator) multiple(depth int) string {
	switch {
	case g.varargs && g.oneIn(2):
		return g.pick("...", "...", "(...)", "select('#', ...)", "select(2, 0, ...)")
	case depth < 0:
		return g.pick("see()", "see(1, 2)", "unpack({1, nil, 3}, 1, 3)")
	case g.oneIn(5):
		return "(" + g.call(depth) + ")"
	}
	return g.call(depth)
}

func (g *generator) call(depth int) string {
	arguments := "(" + g.list(g.IntN(4), depth) + ")"
	switch {
	case g.yields && g.oneIn(2):
		return "coroutine.yield" + arguments
	case g.oneIn(30):
		return "error(" + g.pick("'x'", "{1}", "nil", "7") + ")"
	case g.oneIn(2):
		return g.prefix(functionKind, depth) + arguments
	}
	return g.pick("see", "see", "see", "object") + arguments
}

// prefix is an expression that can be indexed or called.
func (g *generator) prefix(k kind, depth int) string {
	if name := g.variable(k); name != "" && !g.oneIn(5) {
		return name
	}
	return "(" + g.expression(k, depth-1) + ")"
}

func (g *generator) field(depth int) string {
	return g.prefix(tableKind, depth) + g.pick(".x", ".y", "[1]", "[2]", "["+g.expression(numberKind, depth-1)+"]")
}

func (g *generator) expression(k kind, depth int) string {
	if g.oneIn(400) {
		return g.pick("(nil)", "(true)", "('x')", "({})") // probably of the wrong kind
	}
	if name := g.variable(k); name != "" && (g.oneIn(4) || depth <= 0 && !g.oneIn(3)) {
		return name
	}
	if depth > 0 && g.oneIn(6) {
		return "(" + g.expression(anyKind, depth-1) + " and " + g.expression(k, depth-1) + " or " + g.expression(k, depth-1) + ")"
	}
	switch k {
	case numberKind:
		return g.number(depth)
	case tableKind:
		return g.table(depth)
	case functionKind:
		if depth < 0 {
			return "see"
		}
		return "function" + g.functionBody(depth-1)
	}
	return g.anyValue(depth)
}

func (g *generator) anyValue(depth int) string {
	if depth <= 0 {
		return g.pick("nil", "false", "true", "1", "2", "'x'", "ARGV[1]", "KEYS[3]")
	}
	operands := func(k kind, operators ...string) string {
		return g.expression(k, depth-1) + g.pick(operators...) + g.expression(k, depth-1)
	}
	switch g.IntN(12) {
	case 0, 1:
		return operands(anyKind, " and ", " or ")
	case 2:
		return "(" + operands(anyKind, " and ", " or ", " == ", " ~= ") + ")"
	case 3:
		return "not " + g.expression(anyKind, depth-1)
	case 4:
		order := g.pick(" < ", " <= ", " > ", " >= ", " == ")
		return "(" + g.pick("object"+order+"other", g.number(depth-1)+" * 1"+order+"1 * "+g.number(depth-1)) + ")"
	case 5:
		left, right := g.expression(numberKind, depth-1)+" + 1", g.number(0) // neither is -0
		return "(" + left + g.pick(" .. ", " .. '-' .. ", " .. object .. ") + right + ")"
	case 6:
		return g.field(depth)
	case 7, 8:
		return g.multiple(depth - 1)
	}
	return g.expression(kind(1+g.IntN(int(kinds)-1)), depth)
}

func (g *generator) number(depth int) string {
	if depth <= 0 {
		return g.pick("1", "2", "3", "4", "7", "0.5", "0.1", "1e17", "0x10", "'2'", "' 3 '", "'0x4'", "'1e1'", "#KEYS")
	}
	operand := func() string { return g.expression(numberKind, depth-1) }
	operator := g.pick(" + ", " - ", " * ", " % ")
	switch g.IntN(9) {
	case 0:
		return "- " + operand()
	case 1:
		return "(" + operand() + ")" + g.pick(" ^ 2", " / object", " / "+g.number(0)) // never by -0
	case 2:
		return "(" + g.pick("object"+operator+"("+operand()+")", "("+operand()+")"+operator+"object") + ")"
	case 3:
		return "(see(" + operand() + "))"
	case 4:
		return "select('#', " + g.list(1+g.IntN(3), depth) + ")"
	case 5:
		return "(" + operand() + operator + operand() + ")"
	}
	return operand() + operator + operand()
}

func (g *generator) table(depth int) string {
	if depth < 0 || g.oneIn(10) {
		return g.pick("{}", "object")
	}
	var fields []string
	if g.oneIn(12) { // up to about the end of a batch of elements
		fields = slices.Repeat([]string{"true"}, 47+g.IntN(5)+50*g.IntN(2))
	}
	for range g.IntN(5) {
		key := g.pick("", "", "", "x = ", "y = ", "[1] = ", "["+g.expression(numberKind, depth-1)+"] = ")
		fields = append(fields, key+g.list(1, depth))
	}
	return "{" + strings.Join(fields, g.pick(", ", "; ")) + "}"
}
