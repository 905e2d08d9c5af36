package rediscli

// FindSecrets is a cmdline.Finder for the password of -a and --pass. A health check shows it every few seconds.
func FindSecrets(args []string, hide func(arg, start, end int)) {
	for i := 1; i < len(args); i++ {
		if args[i-1] == "-a" || args[i-1] == "--pass" {
			hide(i, 0, len(args[i]))
		}
	}
}
