package forward

// Forwards reports whether a method is answered by the leader only.
func Forwards(fullMethod string) bool {
	_, ok := methods()[fullMethod]
	return ok
}
