package cli

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// ErrHelp says that the arguments ask for the command's help.
var ErrHelp = errors.New("help requested")

// Parse reads the arguments after the command's name. The argument after "--" is never an option. No
// error quotes a value, which may have a password.
func (c *Command) Parse(args []string, streams Streams) (*Call, error) {
	call := &Call{Streams: streams, command: c, values: map[string][]string{}}
	for i := 0; i < len(args); i++ {
		arg := args[i]
		typed, value, hasValue := strings.Cut(arg, "=")
		option, isKnown := c.option(strings.TrimPrefix(strings.TrimPrefix(typed, "-"), "-"))
		switch {
		case arg == "-h" && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-"): // a script would take the help for success
			return nil, c.errClientOption(arg)
		case arg == "--help" || arg == "-h":
			return nil, ErrHelp
		case c.Unparsed:
			call.Args = args
			return call, nil
		case arg == "--":
			if i++; i < len(args) {
				call.Args = append(call.Args, args[i])
			}
		case arg == "-" || !strings.HasPrefix(arg, "-") || !isKnown && isFile(arg):
			call.Args = append(call.Args, arg)
		case !isKnown && strings.Contains("hpau", arg[1:2]) && (len(arg) == 2 || arg[1] == 'a') && c.takesURL():
			return nil, c.errClientOption(arg[:2])
		case !isKnown:
			name, _, _ := strings.Cut(typed, ":") // a URL may follow without a space
			return nil, fmt.Errorf("unknown option %s; cellserver help %s lists the options", name, c.Name)
		case option.TakesRest && (i > 0 || hasValue):
			return nil, fmt.Errorf("usage: cellserver %s %s", c.Name, option)
		case option.TakesRest:
			call.values[option.Name], call.Args = []string{""}, args[1:]
			return call, nil
		case option.Value == "":
			isOn, err := strconv.ParseBool(value)
			if hasValue && err != nil {
				return nil, fmt.Errorf("%s takes no value", option)
			}
			delete(call.values, option.Name)
			if isOn || !hasValue {
				call.values[option.Name] = []string{""}
			}
		case !hasValue && i+1 == len(args):
			return nil, fmt.Errorf("--%s needs a value, as in %s", option.Name, option)
		default:
			if !hasValue {
				i++
				value = args[i]
			}
			call.values[option.Name] = append(call.values[option.Name], value)
		}
	}
	return call, nil
}

func (c *Command) takesURL() bool {
	_, takes := c.option("url")
	return takes
}

// errClientOption is for an option of redis-cli.
func (c *Command) errClientOption(typed string) error {
	if c.takesURL() {
		return fmt.Errorf("unknown option %s; give the address as in --url redis://HOST:PORT, and the password in REDISCLI_AUTH", typed)
	}
	return fmt.Errorf("%s takes no value; usage: %s", typed, c.Synopsis())
}

func (c *Command) option(name string) (Option, bool) {
	for _, o := range c.AllOptions() {
		if o.Name == name {
			return o, true
		}
	}
	return Option{}, false
}

func isFile(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
