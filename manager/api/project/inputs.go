package project

import (
	"crypto/sha256"
	"fmt"
)

// Inputs say which files of which project a stack is deployed from. Paths have slashes, and count from Folder.
type Inputs struct {
	// Project is the name of the Compose project. Staging and production have the same.
	Project string `json:",omitempty"`
	Folder  Folder `json:",omitzero"`
	// Files has the paths of -f, and EnvFiles those of --env-file. A deploy without that flag repeats them.
	Files, EnvFiles []string `json:",omitempty"`
	// EnvFilesDigest is the same for two stacks whose --env-file names the same files, also outside the project. A pipe has none.
	EnvFilesDigest string `json:",omitempty"`
	// ReadEnvFiles has the env files that the stack takes values from: .env, those of --env-file and those of env_file.
	ReadEnvFiles []string `json:",omitempty"`
	// HasReadDotEnv is set if this or an earlier deploy has taken values from .env.
	HasReadDotEnv bool `json:",omitempty"`
}

// Folder says where the first Compose file of a stack is.
type Folder struct {
	// Path counts from the top of the Git checkout if InCheckout is set, and else from where the deploy ran.
	Path       string `json:",omitempty"`
	InCheckout bool   `json:",omitempty"`
}

// EnvFiles are those that one stack reads. Their paths count from Folder.
type EnvFiles struct {
	Folder Folder `json:",omitzero"`
	Paths  []string
}

// NameDigest stands for the name of a project where the deployers of other projects can see it.
func NameDigest(project string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(project))) }

// Unrepeatable takes the place of a file that no later deploy can read: standard input, a pipe, or a file outside the project.
const Unrepeatable = "-"

// NewEnvFiles are the env files that a stack would take values from for the first time, except for those that are shared on purpose.
type NewEnvFiles struct {
	Project, EnvFilesDigest string // see Inputs
	Folder                  Folder `json:",omitzero"`
	Files                   []NewEnvFile
	// ComposeFiles are those of -f that the stack does not remember, if the command names no stack. They are judged by the same rule.
	ComposeFiles []string `json:",omitempty"`
}

// IsEmpty reports whether there is nothing to compare with other stacks.
func (n NewEnvFiles) IsEmpty() bool { return len(n.Files)+len(n.ComposeFiles) == 0 }

// NewEnvFile is one of NewEnvFiles. If neither flag is set, it is read by default.
type NewEnvFile struct {
	Path string
	// IsTyped is set if this command names the file with --env-file, and IsOfService if a service has it under env_file.
	IsTyped, IsOfService bool `json:",omitempty"`
}
