# cmd/release sets the variables.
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
contents:
  - {src: "${TREE}/bin/skein", dst: /usr/bin/skein, expand: true}
  - {src: "${TREE}/lib/systemd/system/skein.service", dst: /usr/lib/systemd/system/skein.service, expand: true}
  - {src: "${TREE}/lib/systemd/network/*", dst: /usr/lib/systemd/network/, expand: true}
  - {src: "${TREE}/lib/sysctl.d/*", dst: /usr/lib/sysctl.d/, expand: true}
  - {src: "${TREE}/lib/NetworkManager/conf.d/*", dst: /usr/lib/NetworkManager/conf.d/, expand: true}
  - {src: "${TREE}/share/man/man1/*", dst: /usr/share/man/man1/, expand: true}
  - {dst: /usr/share/doc/skein, type: dir}
  - {dst: /usr/share/doc/skein/start, type: dir}
  - {dst: /usr/share/doc/skein/guides, type: dir}
  - {dst: /usr/share/doc/skein/operate, type: dir}
  - {dst: /usr/share/doc/skein/concepts, type: dir}
  - {dst: /usr/share/doc/skein/reference, type: dir}
  - {dst: /usr/share/doc/skein/contributing, type: dir}
  # With a slash at the end of dst, nfpm would put the pages of all folders into one.
  - {src: "${TREE}/share/doc/skein/*", dst: /usr/share/doc/skein, expand: true}
  - {src: "${TREE}/share/bash-completion/completions/skein", dst: /usr/share/bash-completion/completions/skein, expand: true}
  - {src: "${TREE}/share/fish/vendor_completions.d/skein.fish", dst: /usr/share/fish/vendor_completions.d/skein.fish, expand: true}
  - {src: "${TREE}/share/zsh/site-functions/_skein", dst: /usr/share/zsh/vendor-completions/_skein, packager: deb, expand: true}
  - {src: "${TREE}/share/zsh/site-functions/_skein", dst: /usr/share/zsh/site-functions/_skein, packager: rpm, expand: true}
  - {dst: /etc/skein, type: dir}
overrides:
  deb:
    depends: ["debconf | debconf-2.0"]
scripts:
  postinstall: cmd/release/packaging/postinst
  preremove: cmd/release/packaging/prerm
  postremove: cmd/release/packaging/postrm
deb:
  scripts:
    templates: cmd/release/packaging/templates
  compression: gzip:${GZIP_LEVEL}
rpm:
  compression: gzip:${GZIP_LEVEL}
  buildhost: localhost
