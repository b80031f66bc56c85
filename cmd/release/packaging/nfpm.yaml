# packages.go sets the variables.
name: skein
arch: ${ARCH}
version: ${VERSION}
maintainer: ${MAINTAINER}
section: admin
priority: optional
license: Apache-2.0
description: |
  containers on many machines as on one
  A cluster scheduler with its own container runtime and overlay network,
  in one static binary. The docker command line and its SDKs drive it.
recommends: [ca-certificates, restic]
overrides:
  deb:
    depends: ["debconf | debconf-2.0"]
scripts:
  postinstall: postinst
  preremove: prerm
  postremove: postrm
deb:
  scripts:
    templates: templates
  compression: gzip:${GZIP_LEVEL}
rpm:
  compression: gzip:${GZIP_LEVEL}
  buildhost: localhost
disable_globbing: true
# This list must come last: packages.go appends all files to it.
contents:
  - {dst: /etc/skein, type: dir}
