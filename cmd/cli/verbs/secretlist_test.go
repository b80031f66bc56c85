package verbs

import (
	"context"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/project"
)

// passwordAndFile lists these two secrets, whatever is asked.
type passwordAndFile struct{ client.APIClient }

func (passwordAndFile) SecretList(context.Context, client.SecretListOptions) (client.SecretListResult, error) {
	file := swarm.Secret{ID: "file"}
	file.Spec.Labels = map[string]string{project.LabelFile: "nginx.conf"}
	return client.SecretListResult{Items: []swarm.Secret{file, {ID: "password"}}}, nil
}

func TestProjectFilesAreListedOnlyWithAFilter(t *testing.T) {
	tests := []struct {
		name    string
		filters client.Filters
		want    string
	}{
		{"no filter", client.Filters{}, "password;"},
		{"by label", client.Filters{}.Add("label", project.LabelFile), "file;password;"},
		{"by name", client.Filters{}.Add("name", "shop"), "file;password;"},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			list, err := secretLister{passwordAndFile{}}.SecretList(t.Context(), client.SecretListOptions{Filters: test.filters})

			var got string
			for _, secret := range list.Items {
				got += secret.ID + ";"
			}
			if err != nil || got != test.want {
				t.Errorf("got %q, %v, want %q", got, err, test.want)
			}
		})
	}
}
