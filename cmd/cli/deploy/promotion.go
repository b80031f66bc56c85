package deploy

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/pflag"

	"skein/manager/api/project"
)

// checkImagesFrom refuses the flags that contradict a promotion. It needs the name of the stack.
func (f *files) checkImagesFrom(fs *pflag.FlagSet) error {
	switch {
	case !fs.Changed("images-from"):
		return nil
	case f.ImagesFrom == "": // as by a variable that is not set: an untested build must not go to production
		return errors.New("--images-from has an empty name: nothing was deployed")
	case f.noBuild:
		return errors.New("--images-from builds nothing: leave out --no-build")
	case f.preview.name != "":
		return errors.New("a preview runs the code of its branch: leave out --images-from or --preview")
	case f.ImagesFrom == f.Name:
		return fmt.Errorf("stack %s cannot take its own images: name the stack to deploy, as in \"skein deploy NAME --images-from %[1]s\"", f.Name)
	}
	return nil
}

// release returns what a stack offers to a promotion.
func (r *run) release(stack string) (release project.Release, _ error) {
	err := r.read(http.MethodGet, stackPath(stack, "release"), nil, &release)
	return release, err
}
