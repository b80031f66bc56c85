package project

// Inputs say which files of which project a stack is deployed from. Paths have slashes, and count from the project's root.
type Inputs struct {
	// Project is the name of the Compose project. Staging and production have the same.
	Project string `json:",omitempty"`
}
