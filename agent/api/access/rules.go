package access

import (
	"github.com/moby/moby/api/types/container"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
)

// rule says when a user who is no admin may use a route, and what of the answer's objects that user sees.
type rule struct {
	allow func(*request) error
	show  func(*request, Object) bool // If it is nil, the user sees the whole answer.
}

// ruleOf returns false for a route that only admins may use.
func ruleOf(method string, route Route) (rule, bool) {
	if route.Row == nil {
		r, ok := rules[route.Pattern(method)]
		return r, ok
	}
	allow, hasRight := rights[route.Row.Right]
	show, hasFilter := filters[route.Row.Shows]
	return rule{allow, show}, hasRight && hasFilter
}

// Each of Skein's own routes names a right and a filter in manager/api/endpoint. These tables give those names their meaning.
var (
	rights = map[endpoint.Right]func(*request) error{
		endpoint.AnyUser:            anyUser,
		endpoint.MayReadStack:       onStack(api.UserRead),
		endpoint.MayDeployStack:     onStack(api.UserDeploy),
		endpoint.MayPreview:         onPreview,
		endpoint.MayApplyProject:    deployProject,
		endpoint.MayPromote:         askForRelease,
		endpoint.MayRollBackStack:   rollBackStack,
		endpoint.MayChangeVariables: changeVariables,
		endpoint.MayRunStack:        runStack,
		endpoint.MayReadDeploy:      onDeploy(api.UserRead),
		endpoint.MayCancelDeploy:    cancelDeploy,
		endpoint.MayReadService:     reads("service"),
		endpoint.MayDeployService:   deploys("service"),
		endpoint.MayRunService:      runService,
		endpoint.MayPlanService:     planService,
		endpoint.MayRollBackService: rollBackService,
		endpoint.MayAbortCanary:     abortCanary,
		endpoint.MayReadSecret:      reads("secret"),
		endpoint.MayChangeSecret:    changeContent("secret"),
		endpoint.MayReadConfig:      reads("config"),
		endpoint.MayChangeConfig:    changeContent("config"),
		endpoint.MaySearchLogs:      searchLogs,
		endpoint.MayListRequests:    listRequests,
		endpoint.MayEnterContainer:  enterContainer,
		endpoint.MayBackUp:          runBackups,
		endpoint.MaySilence:         addSilence,
		endpoint.MayEndSilence:      endSilence,
	}
	filters = map[endpoint.Shows]func(*request, Object) bool{
		"":                 nil,
		endpoint.ByStack:   showByStack,
		endpoint.ByService: showTask,
		endpoint.ByUsedBy:  showVersion,
		endpoint.ByPreview: showPreview,
	}
)

// rules is the table for Docker's routes. Every other one is for admins: standalone containers, volumes, whatever else names an image
// (other stacks run those), nodes, the swarm with its join tokens.
var rules = map[string]rule{
	"GET /_ping":      {allow: anyUser},
	"HEAD /_ping":     {allow: anyUser},
	"GET /version":    {allow: anyUser},
	"GET /info":       {anyUser, showInfo},
	"GET /events":     {followEvents, showEvent},
	"GET /nodes":      {allow: anyUser},
	"GET /nodes/{id}": {allow: anyUser},

	"GET /distribution/{id}/json": {allow: askAboutImage},
	"GET /images/{id}/json":       {allow: refuseAsNotFound},
	"GET /volumes/{id}":           {allow: refuseAsNotFound},
	"GET /plugins/{id}/json":      {allow: refuseAsNotFound},

	"POST /grpc":         {allow: buildForStack},
	"POST /session":      {allow: buildForStack},
	"POST /build":        {allow: refuseBuild},
	"POST /build/cancel": {allow: refuseBuild},

	"GET /services":              {anyUser, showSpec("service")},
	"GET /services/{id}":         {reads("service"), showSpec("service")},
	"GET /services/{id}/logs":    {allow: readsLogsOf("service")},
	"POST /services/create":      {allow: createService},
	"POST /services/{id}/update": {allow: updateService},
	"DELETE /services/{id}":      {allow: deploys("service")},

	"GET /tasks":           {anyUser, showTask},
	"GET /tasks/{id}":      {reads("task"), showTask},
	"GET /tasks/{id}/logs": {allow: readsLogsOf("task")},

	"GET /networks":         {anyUser, showNetwork},
	"GET /networks/{id}":    {reads("network"), showNetwork},
	"POST /networks/create": {allow: createNetwork},
	"DELETE /networks/{id}": {allow: deploys("network")},

	"GET /secrets":              {anyUser, showSpec("secret")},
	"GET /secrets/{id}":         {reads("secret"), showSpec("secret")},
	"POST /secrets/create":      {allow: createData("secret")},
	"POST /secrets/{id}/update": {allow: updateData("secret")},
	"DELETE /secrets/{id}":      {allow: deploys("secret")},
	"GET /configs":              {anyUser, showSpec("config")},
	"GET /configs/{id}":         {reads("config"), showSpec("config")},
	"POST /configs/create":      {allow: createData("config")},
	"POST /configs/{id}/update": {allow: updateData("config")},
	"DELETE /configs/{id}":      {allow: deploys("config")},

	"GET /containers/json":           {anyUser, showListedContainer},
	"GET /containers/{id}/json":      {readContainer, showContainer},
	"GET /containers/{id}/logs":      {allow: readContainerLogs},
	"GET /containers/{id}/stats":     {allow: readContainer},
	"GET /containers/{id}/top":       {listProcesses, showContainer},
	"POST /containers/{id}/wait":     {allow: readContainer},
	"POST /containers/{id}/stop":     {allow: controlContainer},
	"POST /containers/{id}/restart":  {allow: controlContainer},
	"POST /containers/{id}/kill":     {allow: controlContainer},
	"POST /containers/{id}/attach":   {allow: enterContainer},
	"GET /containers/{id}/attach/ws": {allow: enterContainer},
	"POST /containers/{id}/resize":   {allow: enterContainer},
	"GET /containers/{id}/changes":   {allow: enterContainer},
	"HEAD /containers/{id}/archive":  {allow: enterContainer},
	"GET /containers/{id}/archive":   {allow: enterContainer},
	"PUT /containers/{id}/archive":   {allow: enterContainer},
	"POST /containers/{id}/exec":     {allow: createExec},
	"POST /exec/{id}/start":          {allow: enterContainer},
	"POST /exec/{id}/resize":         {allow: enterContainer},
	"GET /exec/{id}/json":            {allow: enterContainer},
}

func anyUser(*request) error { return nil }

// followEvents notes the stacks of the objects there are: the event of a removal comes when its object is gone.
func followEvents(q *request) error {
	q.knownStacks()
	return nil
}

// refuseAsNotFound refuses with "not found": docker inspect tries all kinds of objects, and stops at any other error.
func refuseAsNotFound(q *request) error {
	return errkind.NotFound("%.200s not found: only admins see %s", q.route.Ref, q.route.Kind)
}

func readContainer(q *request) error {
	return q.needRole(api.UserRead, q.container.Stack, "container "+q.container.Name)
}

func controlContainer(q *request) error {
	return q.needRole(api.UserDeploy, q.container.Stack, "container "+q.container.Name)
}

// enterContainer allows only containers that the user could have deployed: an admin may have given a container of this stack
// access to the host, and whoever enters it gets that access too.
func enterContainer(q *request) error {
	if err := controlContainer(q); err != nil {
		return err
	}
	if err := q.checkStored(q.container.Spec, q.container.Stack); err != nil {
		return err
	}
	q.requireOwnVolumes()
	return nil
}

func listProcesses(q *request) error {
	if q.http.URL.Query().Get("ps_args") != "" { // ps can print the environment
		return enterContainer(q)
	}
	return readContainer(q)
}

func createExec(q *request) error {
	if err := enterContainer(q); err != nil {
		return err
	}
	type body struct {
		container.ExecCreateRequest
		Container, Detach dropped `json:",omitzero"`
	}
	return withBody(q, func(b *body) error {
		if b.Privileged {
			return q.onlyAdmins("exec with --privileged")
		}
		return nil
	})
}
