package help

import (
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/internal/config"
)

// completion prints a script for a shell, to be read at its start:
//
//	source <(cellserver completion bash)
func (t *Table) completion(call *cli.Call) error {
	shell := strings.Join(call.Args, " ")
	switch shell {
	case "zsh":
		fmt.Fprint(call.Out, "autoload -U +X bashcompinit && bashcompinit\n"+t.bashCompletion())
	case "bash":
		fmt.Fprint(call.Out, t.bashCompletion())
	case "fish":
		fmt.Fprint(call.Out, t.fishCompletion())
	default:
		return call.UsageError()
	}
	return nil
}

// bashCompletion offers commands and files as the first word, directives after --, and the values of those that have few. zsh reads it
// too.
func (t *Table) bashCompletion() string {
	var first, own, names, values strings.Builder
	for _, c := range t.commands {
		first.WriteString(" " + strings.Join(c.Names(), " "))
		var options []string
		for _, o := range c.AllOptions() {
			options = append(options, "--"+o.Name)
		}
		if len(options) > 0 {
			fmt.Fprintf(&own, "      if [[ $current == --* && ${COMP_WORDS[1]} == %s ]]; then words='%s'; fi\n", c.Name, strings.Join(options, " "))
		}
	}
	for _, o := range config.Options() {
		names.WriteString(" " + o.Name)
		if o.Words != nil {
			fmt.Fprintf(&values, "    %s) words='%s' ;;\n", o.Name, strings.Join(o.Words, " "))
		}
	}
	return fmt.Sprintf(`_cellserver() {
  local current=${COMP_WORDS[COMP_CWORD]} words=''
  case ${COMP_WORDS[COMP_CWORD-1]} in
%s    *)
      if [[ $current == --* ]]; then words='%s'; fi
%s      if [[ $COMP_CWORD == 1 ]]; then words="$words%s"; fi ;;
  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _cellserver cellserver
`, values.String(), names.String()[1:], own.String(), first.String())
}

func (t *Table) fishCompletion() string {
	var b strings.Builder
	quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`)
	for _, c := range t.commands {
		fmt.Fprintf(&b, "complete -c cellserver -n __fish_use_subcommand -a %s -d '%s'\n", c.Name, quote.Replace(c.Summary))
		for _, o := range c.AllOptions() {
			fmt.Fprintf(&b, "complete -c cellserver -n '__fish_seen_subcommand_from %s' -l %s -d '%s'\n", c.Name, o.Name, quote.Replace(plain(o.Help)))
		}
	}
	for _, o := range config.Options() {
		fmt.Fprintf(&b, "complete -c cellserver -l %s -r -d '%s'", o.Name[2:], quote.Replace(o.Help))
		if o.Words != nil {
			fmt.Fprintf(&b, " -f -a '%s'", strings.Join(o.Words, " "))
		}
		b.WriteString("\n")
	}
	return b.String()
}
