package stack

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"skein/manager/api/project"
)

// lookAt says whether a path is a folder, and why it has nothing that could travel, if so.
func lookAt(source string, skip skipFunc) (folder bool, why string) {
	st, err := os.Stat(source)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, "it does not exist here"
	case err != nil:
		return false, err.Error()
	case st.Mode().IsRegular():
		return false, ""
	case !st.IsDir():
		return false, "it is no file or folder"
	}
	dir, err := os.Open(source)
	if err != nil {
		return true, "" // Reading its files reports the error.
	}
	defer dir.Close()

	for {
		names, err := dir.Readdirnames(1)
		if err == io.EOF {
			return true, "it is empty here"
		}
		if err != nil || !skip(names[0]) {
			return true, ""
		}
	}
}

// errLinkToFolder is about what an image can hold, and secrets cannot.
var errLinkToFolder = errors.New("is a link to a folder")

// needsImage reports whether an error of budget.read only rules out secrets.
func needsImage(err error) bool { return isPastLimits(err) || errors.Is(err, errLinkToFolder) }

func errStrayLink(name string) error {
	return fmt.Errorf("the link %s leads out of it, or to nothing. Remove the link, or point it at something in the folder", name)
}

func errSpecialFile(name string) error {
	return fmt.Errorf("%s is no plain file. Remove it, or move it out of the folder", name)
}

// budget is how much more may travel with a deploy.
type budget struct{ files, bytes int }

// roomAfter returns what the files of some binds leave of a stack's budget.
func roomAfter(binds []project.Bind) budget {
	room := budget{files: project.MaxFiles, bytes: project.MaxFilesBytes}
	for _, b := range binds {
		room.files -= len(b.Files)
		for _, f := range b.Files {
			room.bytes -= len(f.Content)
		}
	}
	return room
}

// read returns a file, or the files below a folder. Links count as the files that they name, if those are in the folder.
func (b *budget) read(source string, skip skipFunc) (files []project.File, err error) {
	source, err = filepath.EvalSymlinks(source)
	if err != nil {
		return nil, err
	}
	err = filepath.WalkDir(source, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		skipped := name != source && skip(filepath.ToSlash(name[len(source)+1:]))
		if skipped && entry.IsDir() {
			return filepath.SkipDir
		}
		if skipped || entry.IsDir() {
			return nil
		}

		f, err := b.readWithin(source, name)
		files = append(files, f)
		return err
	})
	if err == nil && len(files) == 0 {
		err = errors.New("it has only empty folders here")
	}
	return files, err
}

// readWithin reads source, or a file below it.
func (b *budget) readWithin(source, name string) (project.File, error) {
	real, err := filepath.EvalSymlinks(name)
	if err != nil || !project.Within(filepath.ToSlash(real), filepath.ToSlash(source)) {
		return project.File{}, errStrayLink(name)
	}
	f, err := b.readFile(name)
	if name != source {
		f.Name = filepath.ToSlash(name[len(source)+1:])
	}
	return f, err
}

func (b *budget) readFile(name string) (f project.File, err error) {
	st, err := os.Stat(name)
	switch {
	case err != nil:
		return f, err
	case st.IsDir():
		return f, fmt.Errorf("%s %w", name, errLinkToFolder)
	case !st.Mode().IsRegular():
		return f, errSpecialFile(name)
	case st.Size() > project.MaxFileBytes:
		return f, limitError{fmt.Errorf("%s has %d KiB or more", name, (project.MaxFileBytes+1)>>10)}
	case b.files == 0 || st.Size() > int64(b.bytes):
		return f, limitError{fmt.Errorf("with it the stack has more than %d files or %d KiB", project.MaxFiles, project.MaxFilesBytes>>10)}
	}
	b.files--
	b.bytes -= int(st.Size())
	// Who deploys, and with which umask, must not replace tasks. So the owner travels only where it decides who may read.
	f.Mode = st.Mode().Perm() &^ 0o022
	if f.Mode&0o004 == 0 {
		f.UID, f.GID = ownerOf(name)
	}
	f.Content, err = readData(name)
	if runtime.GOOS == "windows" { // its files have no modes, and a script must stay one
		f.Mode = 0o644
		if bytes.HasPrefix(f.Content, []byte("#!")) {
			f.Mode = 0o755
		}
	}
	return f, err
}

// ownerOf returns root for a path that is missing.
func ownerOf(name string) (uid, gid int) {
	st, err := os.Stat(name)
	if err != nil {
		return 0, 0
	}
	h, err := tar.FileInfoHeader(st, "") // it knows the owner on each system
	if err != nil {
		return 0, 0
	}
	return h.Uid, h.Gid
}

// looksLikeText reports whether files have content, and none a zero byte, as databases have.
func looksLikeText(files []project.File) bool {
	filled := func(f project.File) bool { return len(f.Content) > 0 }
	binary := func(f project.File) bool { return bytes.IndexByte(f.Content, 0) >= 0 }
	return slices.ContainsFunc(files, filled) && !slices.ContainsFunc(files, binary)
}
