package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/config"
)

// completion prints a script for a shell, to be read at its start:
//
//	source <(cellserver completion bash)
func completion(args []string) error {
	shell := strings.Join(args, " ")
	switch shell {
	case "zsh":
		fmt.Print("autoload -U +X bashcompinit && bashcompinit\n" + bashCompletion())
	case "bash":
		fmt.Print(bashCompletion())
	case "fish":
		fmt.Print(fishCompletion())
	default:
		return errors.New("usage: cellserver completion bash|zsh|fish")
	}
	return nil
}

// bashCompletion offers commands and files as the first word, directives after --, and the values of those that have few. zsh reads it
// too.
func bashCompletion() string {
	var first, own, names, values strings.Builder
	for _, c := range commands() {
		first.WriteString(" " + c.names[0])
		if options := c.options(); len(options) > 0 {
			fmt.Fprintf(&own, "      if [[ $current == --* && ${COMP_WORDS[1]} == %s ]]; then words='%s'; fi\n", c.names[0], strings.Join(options, " "))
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

func fishCompletion() string {
	var b strings.Builder
	quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`)
	for _, c := range commands() {
		if !strings.HasPrefix(c.names[0], "-") {
			fmt.Fprintf(&b, "complete -c cellserver -n __fish_use_subcommand -a %s -d '%s'\n", c.names[0], quote.Replace(c.help))
		}
		for _, option := range c.options() {
			fmt.Fprintf(&b, "complete -c cellserver -n '__fish_seen_subcommand_from %[1]s' -l %s -d 'an option of %[1]s'\n", c.names[0], option[2:])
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
