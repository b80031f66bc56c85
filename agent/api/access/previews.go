package access

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/preview"
)

// withPreviews turns the role preview into the role deploy for each preview that exists. A stack that is only named like one stays closed.
func withPreviews(ctx context.Context, features api.FeaturesClient, user *api.User) (*api.User, error) {
	if !slices.ContainsFunc(user.Roles, func(role string) bool { return strings.HasPrefix(role, api.UserPreview) }) {
		return user, nil
	}
	previews, err := readFromLeader(ctx, features, endpoint.ListPreviews, "")
	if err != nil {
		return nil, err
	}
	more := proto.CloneOf(user)
	for _, p := range previews {
		if user.MayPreview(p.Of) {
			more.Roles = append(more.Roles, api.UserDeploy+":"+p.Stack)
		}
	}
	return more, nil
}

// showPreview lets a stack's deployers see which previews it has. That gives them no role in those.
func showPreview(q *request, o Object) bool {
	return showByStack(q, o) || q.user.MayDeploy(text(o, "Of"))
}

// onPreview goes by the stack that is copied, since a preview gets what an admin allowed for that one.
func onPreview(q *request) error {
	if of, _, _ := preview.Split(q.route.Ref); !q.user.MayPreview(of) {
		return q.denied("do this with preview %.200s: that needs the role %s:%.200s", q.route.Ref, api.UserPreview, of)
	}
	return nil
}
