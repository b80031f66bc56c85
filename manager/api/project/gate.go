package project

import (
	"encoding/json"
	"net/url"

	"skein/runtime/errkind"
)

// Risk is a change by which a plan abandons or endangers something. The managers refuse the plan unless its Name is allowed.
type Risk struct {
	// Code is empty from a client of 0.16.0.
	Code RiskCode `json:",omitempty"`
	// Name is the very thing at stake, such as a volume or a host. So a flag that is left in a pipeline allows nothing else.
	Name string
	// Cause says what would happen, and Fix how to avoid it. Neither ends with a full stop.
	Cause, Fix string
}

// Refusal returns the notice of a plan that does not allow the risk.
func (r Risk) Refusal() PlanNotice {
	return PlanNotice{Severity: Warns, Text: r.Cause + ". " + r.Fix, Refuses: true, Allow: r.Name, Code: r.Code}
}

// AllowQuery is repeated for each name that a plan or a deploy allows. Unlike a new field of the body, every daemon passes a query on.
const AllowQuery = "allow"

// Allowing returns the end of a path that allows some names, for a request that has no Review.
func Allowing(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "?" + url.Values{AllowQuery: names}.Encode()
}

// ReviewQuery has the rest of a Review, as JSON.
const ReviewQuery = "review"

// Review is what a client tells the gate beside its project: what the user allows, and the facts that managers cannot see.
type Review struct {
	Allow []string `json:"-"`
	// Risks are those that only the files show, such as a key that is dropped.
	Risks []Risk `json:",omitempty"`
	// SingleFiles has the Path of each Bind that is a file, and no folder.
	SingleFiles []string `json:",omitempty"`
	// LocalFiles describes the binds at which the client has files.
	LocalFiles []LocalFiles `json:",omitempty"`
	// BeforeBuilds asks a plan for nothing but the refusals of binds that are certain. Its services may lack their images.
	BeforeBuilds bool `json:",omitempty"`
	// ImageVolumes has, for each service that gives up a mount or gets another image, the paths that its image declares as volumes.
	// The list is nil if they are not known.
	ImageVolumes map[string][]string `json:",omitempty"`
	// ImageDirectories has the services whose database may get another directory, if their next image has a PGDATA.
	ImageDirectories map[string]ImageDirectories `json:",omitempty"`
	// NewEnvFiles are compared with the env files of other stacks, which only the managers may see.
	NewEnvFiles NewEnvFiles `json:",omitzero"`
	// CheckoutCommit is the ID of the commit that a promotion has its files from. Its Source has the commit of the images.
	CheckoutCommit string `json:",omitempty"`
	// WithoutPullPolicy names the services that get another image, although their files neither build it nor have a pull_policy.
	// It is empty where that key would not count: with Docker's reader, and with --resolve-image.
	WithoutPullPolicy []string `json:",omitempty"`
	// WritesRestartAlways says that some service has "restart: always" or "unless-stopped". New services without that key may then end.
	WritesRestartAlways bool `json:",omitempty"`
	// PublicOnPurpose has, by service, the ports of its containers that the files publish on "0.0.0.0" or "[::]". A spec does not tell
	// them from ports without an address.
	PublicOnPurpose map[string]PortRanges `json:",omitempty"`
	// Supply is nil from a client that does not say where its values come from.
	Supply *Supply `json:",omitempty"`
}

// ImageDirectories are the PGDATA that the images of a service have in their own environment.
type ImageDirectories struct {
	// Deployed is empty if that image has none, or cannot be read.
	Deployed string `json:",omitempty"`
	Next     string
}

// Query returns the review as the query of a request.
func (r Review) Query() string {
	facts, _ := json.Marshal(r) // It has only texts and numbers.
	return url.Values{AllowQuery: r.Allow, ReviewQuery: {string(facts)}}.Encode()
}

// ReviewOf returns the review of a request. inBody is its Project.Review. The allowed names are always in the query.
func ReviewOf(query url.Values, inBody *Review) (review Review, _ error) {
	if inBody != nil {
		review = *inBody
	}
	review.Allow = query[AllowQuery]
	if inBody != nil || !query.Has(ReviewQuery) {
		return review, nil
	}

	if err := json.Unmarshal([]byte(query.Get(ReviewQuery)), &review); err != nil {
		return review, errkind.Invalid("invalid value for %q: %v", ReviewQuery, err)
	}
	return review, nil
}
