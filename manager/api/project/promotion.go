package project

// Build is an image that the files of a stack build, with what it was built from.
type Build struct {
	// Names are the stack's names for the image. The first is the one that its service has.
	Names []string
	Image BuiltImage
	// Inputs never leave the managers, since a short value could be guessed from its digest.
	Inputs BuildInputs `json:",omitzero"`
	// Asked is set for a promoted image: the digest of the inputs that the stack's own files had for it.
	Asked string `json:",omitempty"`
}

// BuiltImage describes the index or manifest of an image.
type BuiltImage struct {
	Digest, MediaType string
	Size              int64
	Platforms         []string `json:",omitempty"` // such as linux/arm64
}

// BuildInputs are the settings of a build that a promotion compares.
type BuildInputs struct {
	Args      map[string]BuildArg `json:",omitempty"`
	Target    string              `json:",omitempty"`
	Platforms []string            `json:",omitempty"` // as the files ask for them, sorted
}

// BuildArg describes an argument of a build without its value.
type BuildArg struct {
	// Digest is that of the value. It is empty for an argument that has none.
	Digest string `json:",omitempty"`
	// FromShell names the variables in it that came from the shell. Rest is the digest of the value with a mark in the place of each.
	FromShell []string `json:",omitempty"`
	Rest      string   `json:",omitempty"`
}

// Release is what the last good revision of a stack offers to a promotion.
type Release struct {
	// Deploy is the id of that revision, such as staging.7.
	Deploy string
	Commit Commit `json:",omitzero"`
	// Images are the built images, by the key of the service.
	Images map[string]BuiltImage
	// Pulled has the keys of the services that have the key build, and run an image that no deploy has built.
	Pulled []string `json:",omitempty"`
	// Ports has the label skein.routes.port of the services that run a built image, by their keys.
	Ports map[string]string `json:",omitempty"`
	// ShellVariables names the variables that build arguments had from the shell.
	ShellVariables []string `json:",omitempty"`
	// Values are theirs, apart from credentials. Only those who may deploy the stack get them.
	Values map[string]string `json:",omitempty"`
}

// Promotion has a project run the images that another stack has built. The deploy gives them the project's names for its builds.
type Promotion struct {
	// From is a Release.Deploy.
	From string
	// Builds are those that the project's files ask for, by the key of the service. Their Image is ignored.
	Builds map[string]Build
}
