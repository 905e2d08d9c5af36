package server

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// manualTime is the instant at which the examples of the manual run.
var manualTime = time.Date(2026, time.January, 1, 12, 0, 0, 0, time.UTC)

// manualExample matches an example. In it, a line that begins with "> " is a command, and the lines
// up to the next command are its reply. It may begin with a date, at whose noon it runs.
var manualExample = regexp.MustCompile("(?s)```redis(?:\n# (\\S+))?(\n> .*?)```")

// manualSections returns the text of each section of a page, by heading.
func manualSections(t *testing.T, name string) map[string]string {
	t.Helper()
	page, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	sections := map[string]string{}
	for section := range strings.SplitSeq(string(page), "\n## ") {
		heading, text, _ := strings.Cut(section, "\n")
		sections[heading] += text
	}
	return sections
}

// manualWord matches a word of an example's command, which may be in double quotes.
var manualWord = regexp.MustCompile(`"[^"]*"|\S+`)

// TestManualExamples runs the examples and compares the replies. Each has a new server, unless its section
// has dates, and so tells one story.
func TestManualExamples(t *testing.T) {
	for _, page := range []string{
		"reference/commands-throttle.md", "reference/commands-policies.md", "reference/redis.md",
		"how-to/plans.md", "how-to/changing-limits.md", "how-to/logins.md", "reference/algorithms.md",
	} {
		sections := manualSections(t, page)
		for heading, text := range sections {
			examples := manualExample.FindAllStringSubmatch(text, -1)
			others := strings.Count(text, "```conf") + strings.Count(text, "```sh") // TestPlansPage has these
			if strings.Count(text, "```") != 2*(len(examples)+others) {
				t.Errorf("%s: a fenced block is not an example that can be run", heading)
			}
			each := 1
			if len(examples) > 0 && examples[0][1] != "" {
				each = len(examples)
			}
			for story := range slices.Chunk(examples, each) {
				t.Run(heading, func(t *testing.T) {
					s := startFrozenServer(t, manualTime, withPoliciesOf(t, sections))
					for _, example := range story {
						if date, err := time.Parse(time.DateOnly, example[1]); err == nil {
							setTime(s, date.Add(12*time.Hour))
						}
						runExample(t, dial(t, s), example[2])
					}
				})
			}
		}
	}
}

// TestBudgetsPage runs the page's examples for redis-cli, which tell one story.
func TestBudgetsPage(t *testing.T) {
	page, err := os.ReadFile("../../docs/how-to/budgets.md")
	examples := manualExample.FindAllStringSubmatch(string(page), -1)
	if err != nil || len(examples) < 3 {
		t.Fatalf("%d examples: %v", len(examples), err)
	}
	c := dial(t, startFrozenServer(t, manualTime, withShippedPolicies(t)))
	for _, example := range examples {
		runExample(t, c, example[2])
	}
}

func runExample(t *testing.T, c *client, example string) {
	for _, step := range strings.Split(example, "\n> ")[1:] {
		call, reply, _ := strings.Cut(step, "\n")
		want := strings.Join(strings.Fields(reply), " ")
		want = strings.Replace(want, "(error) ", "-", 1)
		words := manualWord.FindAllString(call, -1)
		for i := range words {
			words[i] = strings.Trim(words[i], `"`)
		}
		if got := c.do(words...); got != want {
			t.Errorf("%s\nserver: %s\nmanual: %s", call, got, want)
		}
	}
}

// withPoliciesOf loads the policy file that a page shows, or the shipped one if it shows none.
func withPoliciesOf(t *testing.T, sections map[string]string) func(*Config) {
	for _, text := range sections {
		if _, rest, found := strings.Cut(text, "```conf\n"); found {
			file, _, _ := strings.Cut(rest, "```")
			path := filepath.Join(t.TempDir(), "policies.conf")
			if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
				t.Fatal(err)
			}
			return func(c *Config) { c.PolicyFile = path }
		}
	}
	return withShippedPolicies(t)
}

func withShippedPolicies(t testing.TB) func(*Config) {
	path, err := filepath.Abs("../../deploy/policies.conf")
	if err != nil {
		t.Fatal(err)
	}
	return func(c *Config) { c.PolicyFile = path }
}

// TestPlansPage checks that the page shows the shipped file, and runs the script that syncs plans.
func TestPlansPage(t *testing.T) {
	sections := manualSections(t, "how-to/plans.md")
	block := func(heading, language string) string {
		_, rest, _ := strings.Cut(sections[heading], "```"+language+"\n")
		text, _, _ := strings.Cut(rest, "```")
		return text
	}
	s := startServer(t, withShippedPolicies(t))
	shown, err := policy.Parse("the page", block("The policy file", "conf"))
	if err != nil || shown.Digest != s.policies.Status().Digest || len(shown.Warnings) > 0 {
		t.Fatalf("the page has other policies than deploy/policies.conf, or doubtful ones: %v, %v", shown, err)
	}

	t.Run("sync", func(t *testing.T) {
		testenv.SkipUnlessAll(t)
		c := dial(t, s)
		c.run("CL.ASSIGN initech PLAN pro")
		c.run("CL.ASSIGN acme EXTRA tokens month 7")
		_, recipe, _ := strings.Cut(manualSections(t, "how-to/sync.md")["Running a sync"], "```sh\n")
		recipe, _, _ = strings.Cut(recipe, "```")
		script := strings.NewReplacer("cellserver", testenv.Program(t, "cellserver"), "127.0.0.1:6379", address(s)).
			Replace(recipe)
		sync := testenv.Command(realredis.Tool(t, "sh"), "-c", script)
		sync.Dir = t.TempDir()
		if out, err := sync.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		for id, rule := range map[string]string{"acme": "50000007/month:15@Europe/Berlin", "initech": "1000000/month:31"} {
			if got := c.do("CL.CHECK", id, "tokens", "0"); !strings.Contains(got, `"`+rule+`"`) {
				t.Errorf("after the sync, %s gets %s, want %s", id, got, rule)
			}
		}
	})
}

// TestManualHasEveryCommand checks that each CL. command has a section with its syntax and an example.
func TestManualHasEveryCommand(t *testing.T) {
	var documented []string
	sections := manualSections(t, "reference/commands-throttle.md")
	maps.Copy(sections, manualSections(t, "reference/commands-policies.md"))
	for heading, text := range sections {
		if !strings.HasPrefix(heading, "CL.") {
			continue
		}
		for name := range strings.SplitSeq(heading, ", ") {
			documented = append(documented, name)
			if !strings.Contains(text, "\n    "+name+" ") {
				t.Errorf("%s has no syntax line", name)
			}
			if !strings.Contains(text, "\n> "+name+" ") {
				t.Errorf("%s has no example", name)
			}
		}
	}
	slices.Sort(documented)
	if served := servedLimitCommands(); !slices.Equal(documented, served) {
		t.Errorf("the manual has sections for\n%v\nthe command table has\n%v", documented, served)
	}
}

// servedLimitCommands returns the sorted names of the server's CL. commands, in upper case.
func servedLimitCommands() (names []string) {
	for _, c := range command.All() {
		if strings.HasPrefix(c.Name, "cl.") {
			names = append(names, strings.ToUpper(c.Name))
		}
	}
	slices.Sort(names)
	return names
}

// TestCommandIndex checks that the index has one link for each CL. command of the server, and none for another command.
func TestCommandIndex(t *testing.T) {
	link := regexp.MustCompile("\\[`(CL\\.[^`]+)`\\]\\(")
	links := map[string]int{}
	for _, text := range manualSections(t, "reference/commands.md") {
		for _, match := range link.FindAllStringSubmatch(text, -1) {
			links[match[1]]++
		}
	}
	for _, name := range servedLimitCommands() {
		if links[name] != 1 {
			t.Errorf("docs/reference/commands.md has %d links for the server's command %s, want 1", links[name], name)
		}
		delete(links, name)
	}
	for name := range links {
		t.Errorf("docs/reference/commands.md lists %s, which the server does not have", name)
	}
}
