package volumes

// Quote returns the name of a volume as it stands in a command that a person is to copy.
func Quote(name string) string { return shell(name) }
