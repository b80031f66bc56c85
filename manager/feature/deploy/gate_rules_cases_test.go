package deploy

import (
	"time"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

// casesOfRules has a row for each rule that managers find. A row sets the cluster up, and returns the two requests.
var casesOfRules = map[project.RiskCode]func(*cluster) ruleCases{
	project.RiskReplacedStorage: func(c *cluster) ruleCases {
		c.deploy(onlyWeb(storedIn("pg:/d")).file, project.Succeeded)
		c.claimAll()
		c.reportFrom("n3", &volumepb.Found{Name: "restored", Kind: string(volume.Named), Id: "r", Generation: 1})
		return ruleCases{atStake: "pg", refused: onlyWeb(storedIn("new:/d")), passes: onlyWeb(storedIn("restored:/d"))}
	},
	project.RiskRemovedData: func(c *cluster) ruleCases {
		c.deploy(shop(app("db", "v1", storedIn("pg:/d"))), project.Succeeded)
		c.claimAll()
		return ruleCases{atStake: "shop_db", refused: onlyWeb(), passes: onlyWeb(storedIn("pg:/d"))}
	},
	project.RiskSplitFiles: func(c *cluster) ruleCases {
		c.deploy(onlyWeb(storedIn(), replicas(1)).file, project.Succeeded)
		c.claimAll("/d")

		scaled := func(has string) planRequest {
			return planRequest{file: onlyWeb(storedIn(), replicas(2)).file, disks: nodeDisks{"/d": has}}
		}
		return ruleCases{atStake: "shop_web", refused: scaled("added"), passes: scaled("nothing")}
	},
	project.RiskDatabaseLogin: func(c *cluster) ruleCases {
		c.openShop(inVariable)
		return ruleCases{atStake: "shop_db", refused: planRequest{file: c.loginShop(inVariable, "a", "two")}, passes: planRequest{file: c.loginShop(inVariable, "b", "one")}}
	},
	project.RiskFailedInit: func(c *cluster) ruleCases {
		c.playEntrypoints()
		c.deploy(shop(initialized("pg", "broken")), project.Failed)
		return ruleCases{
			atStake: "pg",
			refused: planRequest{file: shop(initialized("pg", "ok"))},
			passes:  planRequest{file: shop(initialized("pg", "ok", replicas(0)))},
		}
	},
	project.RiskLostHosts: func(c *cluster) ruleCases {
		c.deploy(onlyWeb(routedAt("app.shop.test")).file, project.Succeeded)
		return ruleCases{atStake: "app.shop.test", refused: onlyWeb(routedAt("*.blog.test")), passes: onlyWeb(routedAt("*.shop.test"))}
	},
	project.RiskSharedVolume: func(c *cluster) ruleCases {
		c.deployNeighbour("blog", ownVolume("up"))
		return ruleCases{atStake: "up", refused: onlyWeb(ownVolume("up")), passes: onlyWeb(mounts("up"))}
	},
	project.RiskSharedPath: func(c *cluster) ruleCases {
		writes := storedIn("/srv/up:/d")
		c.deployNeighbour("blog", writes, on("n1"))
		c.claimAll()
		return ruleCases{atStake: "/srv/up", refused: onlyWeb(writes), passes: onlyWeb(writes, on("n2"))}
	},

	project.RiskMissingFiles: func(*cluster) ruleCases {
		file := unsent("v1", "/p/dist:/www", on("n0"))
		return ruleCases{atStake: "./dist", refused: sampled(file, nil), passes: sampled(file, nodeDisks{"n0 /p/dist": "same"})}
	},
	project.RiskHidingUpload: func(c *cluster) ruleCases {
		c.deployReviewed(distAt("/www", project.Bind{Why: "it may be data"}))

		readOnly := func(decided string) planRequest {
			bind := found("/p/dist", "index.html", "1")
			bind.Decided = decided
			return sampled(distAt("/www:ro", bind), nodeDisks{"n0 /p/dist": "other"})
		}
		return ruleCases{atStake: "./dist", refused: readOnly(""), passes: readOnly(project.BindFiles)}
	},
	project.RiskEmptyPath: func(c *cluster) ruleCases {
		c.deploy(bound(app("web", "v1", binds("/p/conf:/conf:ro")), found("/p/conf", "a", "1")), project.Succeeded)

		file := shop(app("web", "v1", binds("/srv/conf:/conf:ro")))
		return ruleCases{atStake: "/srv/conf", refused: sampled(file, nil), passes: sampled(file, nodeDisks{"/srv/conf": "other"})}
	},
	project.RiskOldCode: func(c *cluster) ruleCases {
		c.deploy(checkout("/r/1 web .:/app+"), project.Succeeded)

		byDot := checkout("/r/2 web .:/app+")
		byPWD := checkout("/r/2 web .:/app+")
		byPWD.Binds[0] = project.Bind{Path: ".", Source: "/r/2", Why: "its path is absolute"}
		disks := nodeDisks{"/r/1": "checkout", "/r/2": "same"}
		return ruleCases{atStake: ".", refused: sampled(byDot, disks), passes: sampled(byPWD, disks)}
	},

	project.RiskUnknownVolume: func(c *cluster) ruleCases {
		for _, node := range []string{"n0", "n1", "n2", "n3"} {
			c.reportFrom(node)
		}
		return ruleCases{atStake: "data", refused: onlyWeb(mounts("data")), passes: onlyWeb(mounts("data{{.Task.Slot}}"))}
	},
	project.RiskChangedDevice: func(c *cluster) ruleCases {
		// It is read-only, since a folder that may be written is at stake for the rule on replaced storage too.
		mounting := func(volume, device string) planRequest {
			return onlyWeb(with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":%q,"Target":"/d","ReadOnly":true,`+
				`"VolumeOptions":{"DriverConfig":{"Options":{"type":"none","o":"bind","device":%q}}}}]}}`, volume, device))
		}
		c.deploy(mounting("data", "/srv/old").file, project.Succeeded)
		return ruleCases{atStake: "data", refused: mounting("data", "/srv/new"), passes: mounting("data2", "/srv/new")}
	},
	project.RiskSplitVolume: func(*cluster) ruleCases {
		apart := func(options ...option) planRequest {
			web := app("web", "v1", append(options, mounts("x"), on("n1"))...)
			worker := app("worker", "v1", append(options, mounts("x"), on("n2"))...)
			return planRequest{file: shop(web, worker)}
		}
		return ruleCases{atStake: "x", refused: apart(), passes: apart(copyOnEachNode)}
	},
	project.RiskDistantReader: func(c *cluster) ruleCases {
		c.addUserOfUploads("uploads")
		c.reportUploads("n2")

		reads := mounts("uploads:ro")
		return ruleCases{atStake: "uploads", refused: onlyWeb(reads, on("n1")), passes: onlyWeb(reads, on("n1"), copyOnEachNode)}
	},

	project.RiskDeletedBackups: func(c *cluster) ruleCases {
		directory := backup.Target{Name: "t", URL: "/backups", Nodes: []string{"n0"}}
		storetest.Commit(c.T, c.store, store.Collection[backup.Target]("backup-targets").Put("t", directory))
		c.deploy(backedUp("t", "7").file, project.Succeeded)
		c.claimAll()

		unanswered := backedUp("t", "1")
		answered := unanswered
		answered.backups = []backup.Name{{Kind: backup.Volume, Subject: "pg", Host: "n0", Cluster: "c1", Time: time.Now().Add(-time.Hour)}}
		return ruleCases{atStake: "pg", refused: answered, passes: unanswered}
	},
	project.RiskShortKeep: func(*cluster) ruleCases {
		return ruleCases{atStake: "shop", refused: backedUp("t", "1m"), passes: backedUp("t", "30d")}
	},
	project.RiskUnknownTarget: func(*cluster) ruleCases {
		return ruleCases{atStake: "typo", refused: backedUp("typo", "7"), passes: backedUp("t", "7")}
	},
	project.RiskUncoveredData: func(*cluster) ruleCases {
		share := storedIn("nas:/up:nfs=/x")
		off := with(`"Labels":{"skein.backup.nas.enabled":"off"}`)
		return ruleCases{atStake: "nas", refused: backedUp("t", "7", share), passes: backedUp("t", "7", share, off)}
	},
	project.RiskMovedTag: func(c *cluster) ruleCases {
		c.deploy(shop(app("web", "wiki:latest@"+digestOfDigit("a"), storedIn("up:/d"))), project.Succeeded)
		c.claimAll()

		moved := shop(app("web", "wiki:latest@"+digestOfDigit("b"), storedIn("up:/d")))
		return ruleCases{
			atStake: "wiki:latest@bbbbbbbbbbbb",
			refused: planRequest{file: moved, review: project.Review{WithoutPullPolicy: []string{"shop_web"}}},
			passes:  planRequest{file: moved},
		}
	},

	project.RiskOthersEnvFile: func(c *cluster) ruleCases {
		c.deployAs("live", reading("live", "v1", "shop", ".env"))

		newlyReading := func(file project.NewEnvFile) planRequest {
			newly := project.NewEnvFiles{Project: "shop", Files: []project.NewEnvFile{file}}
			return planRequest{file: reading("shop", "v1", "shop", file.Path), review: project.Review{NewEnvFiles: newly}}
		}
		return ruleCases{
			atStake: ".env",
			refused: newlyReading(project.NewEnvFile{Path: ".env"}),
			passes:  newlyReading(project.NewEnvFile{Path: ".env", IsTyped: true}),
		}
	},
	project.RiskSharedCredential: func(c *cluster) ruleCases {
		c.deployRequest(supplying("live", "STRIPE_KEY=live-key-1"))
		return ruleCases{atStake: "STRIPE_KEY", refused: supplying("shop", "STRIPE_KEY=live-key-1"), passes: supplying("shop", "STRIPE_KEY=test-key-1")}
	},
	project.RiskOthersComposeFile: func(c *cluster) ruleCases {
		withOverride := func(stack string) planRequest {
			file := reading(stack, "v1", "shop")
			file.Source.Inputs.Files = []string{"staging.yaml"}
			newly := project.NewEnvFiles{Project: "shop", ComposeFiles: file.Source.Inputs.Files}
			return planRequest{stack: stack, file: file, review: project.Review{NewEnvFiles: newly}}
		}
		c.deployAs("staging", withOverride("staging").file)
		c.deployAs("shop", reading("shop", "v1", "shop"))
		return ruleCases{atStake: "staging.yaml", refused: withOverride("shop"), passes: withOverride("new")}
	},

	project.RiskFailedRelease: func(c *cluster) ruleCases {
		c.deployRelease()
		c.deploy(building("crash", "b"), project.RolledBack)

		atFailedCommit := promoting()
		atFailedCommit.review.CheckoutCommit = "b"
		return ruleCases{atStake: "shop.2", refused: atFailedCommit, passes: promoting()}
	},
	project.RiskOtherBuild: func(c *cluster) ruleCases {
		c.deployRelease()

		otherTarget := promoting()
		otherTarget.file.Promotion.Builds["web"] = project.Build{Names: []string{"live-web"}, Inputs: project.BuildInputs{Target: "prod"}}
		return ruleCases{atStake: "live_web.target", refused: otherTarget, passes: promoting()}
	},
	project.RiskOthersRelease: func(c *cluster) ruleCases {
		c.deployRelease()

		ofBlog := promoting()
		ofBlog.file.Source.Inputs.Project = "blog"
		return ruleCases{atStake: "shop", refused: ofBlog, passes: promoting()}
	},
	project.RiskBorrowedImage: func(c *cluster) ruleCases {
		c.deployAs("prod", webAndWorker("prod", "repo", "prod-web:latest", "", true))
		return ruleCases{
			atStake: "prod-web",
			refused: planRequest{file: webAndWorker("shop", "repo", "shop-web:latest", "prod-web:latest", true)},
			passes:  planRequest{file: webAndWorker("shop", "repo", "shop-web:latest", "shop-web:latest", true)},
		}
	},

	project.RiskKeptSwitch: func(c *cluster) ruleCases {
		c.deploy(c.fromFiles("a", "1"), project.Succeeded)
		return ruleCases{
			atStake: "PASS",
			refused: planRequest{file: c.withKept("b", "1", project.ValueFromShell)},
			passes:  planRequest{file: c.withKept("b", "1", project.ValueFromFile)},
		}
	},
	project.RiskReplacedSecret: func(c *cluster) ruleCases {
		from := func(source, content string) planRequest {
			file := withSecret(shop(app("web", "v1", usesKey)), content)
			file.Source = &project.Source{}
			supply := &project.Supply{Values: []project.SuppliedValues{{Source: source, Kind: project.KindSecretFile, Names: []string{"shop_key"}}}}
			return planRequest{file: file, review: project.Review{Supply: supply}, author: api.Author{User: "ann"}}
		}
		first := from("ann", "live-1")
		c.await(ask[project.Deploy](c, post+"apply", "shop?"+first.review.Query(), first.file), project.Succeeded)

		return ruleCases{atStake: "shop_key", refused: from("bob", "test-1"), passes: from("ann", "live-2")}
	},
	project.RiskRetiredSecret: func(c *cluster) ruleCases {
		leaked := planRequest{file: withSecret(shop(app("web", "v1", usesKey)), "leaked")}
		c.deploy(leaked.file, project.Succeeded)
		c.play("rotate")
		c.purgeShop(2)

		restored := leaked
		restored.file.RestoreSecrets = []string{"key"}
		return ruleCases{atStake: "shop_key", refused: leaked, passes: restored}
	},

	project.RiskOpenHandover: func(c *cluster) ruleCases {
		c.deploy(fileWithPolicies(siteWithAdmin+" + api:a"), project.Succeeded)

		apiAfter := func(web string) planRequest {
			r := withRoutes(web + " + api:b routes.0=a.test/admin routes.0.allow=::1")
			after("web", "service_started")(&r.file.Services[1])
			return r
		}
		return ruleCases{atStake: "a.test", refused: apiAfter("web:a routes.0=a.test"), passes: apiAfter(siteWithAdmin)}
	},
	project.RiskOpenSuccessor: func(c *cluster) ruleCases {
		const otherSite = "blog:a routes.0=c.test + " // It keeps a host for the stack.
		const renamed = otherSite + "api:a routes.0=b.test"
		c.deploy(fileWithPolicies(otherSite+closedSite), project.Succeeded)
		return ruleCases{atStake: "b.test", refused: withRoutes(renamed), passes: withRoutes(renamed + " routes.0.allow=off")}
	},
	project.RiskOpenPreview: func(c *cluster) ruleCases {
		storetest.PutCluster(c.T, c.store, map[string]string{preview.LabelDomain: "previews.test"})
		c.deploy(fileWithPolicies(closedSite+" unmounted"), project.Succeeded)
		c.openPreview()

		const open = "web:a unmounted routes.0=web--pr.previews.test"
		return ruleCases{
			atStake: "a.test",
			refused: planRequest{stack: previewStack, file: c.asPreview(fileWithPolicies(open))},
			passes:  planRequest{stack: previewStack, file: c.asPreview(fileWithPolicies(open + " routes.0.allow=off"))},
		}
	},
	project.RiskOpenHost: func(c *cluster) ruleCases {
		c.deploy(fileWithPolicies(siteWithAdmin), project.Succeeded)

		const twoHosts = siteWithAdmin + " routes.2=b.test"
		const bothProtected = twoHosts + " routes.3=b.test/admin routes.3.allow=::1"
		return ruleCases{atStake: "b.test", refused: withRoutes(twoHosts), passes: withRoutes(bothProtected)}
	},
	project.RiskOpenPort: func(*cluster) ruleCases {
		publishingOn := func(address string) planRequest {
			labels := with(`"Labels":{"skein.routes.allow":"::1","skein.ports.8001:80/tcp":%q}`, address)
			return onlyWeb(routedAt("a.test"), port(8001), labels)
		}
		return ruleCases{atStake: "8001", refused: publishingOn("0.0.0.0"), passes: publishingOn("127.0.0.1")}
	},
	project.RiskPortBesideRoute: func(*cluster) ruleCases {
		refused := planRequest{file: shop(app("web", "v1", routedAt("a.test")), app("adminer", "v1", port(8081)))}
		passes := refused
		passes.review.PublicOnPurpose = map[string]project.PortRanges{"shop_adminer": {{Protocol: "tcp", First: 80, Last: 80}}}
		return ruleCases{atStake: "8081", refused: refused, passes: passes}
	},
	project.RiskPublicDatabase: func(c *cluster) ruleCases {
		file := publishingDatabase("v1", "")
		c.deploy(byStackDeploy(file), project.Succeeded)
		return ruleCases{atStake: "5432", refused: planRequest{file: file}, passes: planRequest{file: publishingDatabase("v1", "0.0.0.0")}}
	},
	project.RiskHiddenApp: func(*cluster) ruleCases {
		awayFromItsProxy := func(options ...option) planRequest {
			announced := with(`"TaskTemplate":{"ContainerSpec":{"Env":["VIRTUAL_HOST=a.test"]}}`)
			proxy := app("proxy", "v1", on("n0"), attached("shop_net"), storedIn("/var/run/docker.sock:/s:ro"))
			web := app("web", "v1", append(options, on("n1"), attached("shop_net"), storedIn(), announced)...)
			return planRequest{file: networkedShop(proxy, web)}
		}
		return ruleCases{atStake: "shop_web", refused: awayFromItsProxy(), passes: awayFromItsProxy(port(81))}
	},
}

const siteWithAdmin = "web:a routes.0=a.test routes.1=a.test/admin routes.1.allow=::1"

var copyOnEachNode = with(`"Labels":{"skein.volume.home":"on"}`)

func onlyWeb(options ...option) planRequest {
	return planRequest{file: shop(app("web", "v1", options...))}
}

// withRoutes takes the text of fileWithPolicies.
func withRoutes(text string) planRequest { return planRequest{file: fileWithPolicies(text)} }

// sampled is the request of a client that has files at each bind.
func sampled(file project.Project, disks nodeDisks) planRequest {
	return planRequest{file: file, review: reviewOf(file), disks: disks}
}

// backedUp has the volume pg, and backup settings at the top of the file.
func backedUp(target, keep string, options ...option) planRequest {
	r := onlyWeb(append(options, storedIn("pg:/pg"))...)
	r.file.Backup = backup.Settings{"to": target, "keep": keep}
	return r
}

// deployRelease makes shop.1, which builds web from commit a of the Compose project shop.
func (c *cluster) deployRelease() {
	file := building("web", "a")
	file.Source.Commit.ID = "a"
	file.Source.Inputs.Project = "shop"
	c.deploy(file, project.Succeeded)

	type image struct{ ByManager bool }
	storetest.Commit(c.T, c.store, store.Collection[image]("images").Put(digestNamed("a"), image{ByManager: true}))
}

// promoting gives stack live the image of deployRelease, from the same checkout.
func promoting() planRequest {
	file := webAndWorker("live", "shop", "live-web:latest@"+digestNamed("a"), "", true)
	file.Promotion = &project.Promotion{From: "shop.1", Builds: map[string]project.Build{"web": {Names: []string{"live-web"}}}}
	return planRequest{stack: "live", file: file, review: project.Review{CheckoutCommit: "a"}}
}
