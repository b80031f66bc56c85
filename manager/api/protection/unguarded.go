package protection

// Unguarded returns the routes that answer everybody, although nobody has said "off" for them.
func (rs Routes) Unguarded() Routes {
	return rs.where(func(r *Route) bool {
		return rs.deciding(r.Address, "password") == nil && rs.deciding(r.Address, "allow") == nil
	})
}
