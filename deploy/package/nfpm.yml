# For scripts/dist.sh.
name: headcount
arch: ${ARCH}
version: ${PACKAGE_VERSION}
version_schema: none
section: database
maintainer: The Headcount authors
description: Counts the users in each segment, from replicated memory
license: MIT
contents:
  - {src: "${PROGRAM}", dst: /usr/bin/headcount, expand: true}
  - {src: deploy/package/headcount.service, dst: /usr/lib/systemd/system/headcount.service}
  - {src: deploy/package/headcount.service, dst: /usr/lib/systemd/system/headcount@.service}
  - {src: deploy/package/instance.conf, dst: /usr/lib/systemd/system/headcount@.service.d/instance.conf}
  # dpkg would ask about a configuration file that both the operator and a release have changed, so postinstall.sh
  # copies these samples instead. rpm never asks, but would move away a file that the package has ceased to own.
  - {src: deploy/package/cluster.yml, dst: /usr/share/headcount/cluster.yml, packager: deb}
  - {src: deploy/package/environment, dst: /usr/share/headcount/environment, packager: deb}
  - {dst: /etc/headcount, type: dir, packager: deb}
  - {src: deploy/package/cluster.yml, dst: /etc/headcount/cluster.yml, type: config|noreplace, packager: rpm}
  - {src: deploy/package/environment, dst: /etc/headcount/environment, type: config|noreplace, packager: rpm, file_info: {mode: 0600}}
  - {src: dist/manual, dst: /usr/share/doc/headcount, type: tree}
  - {src: dist/completion/bash, dst: /usr/share/bash-completion/completions/headcount}
  - {src: dist/completion/fish, dst: /usr/share/fish/vendor_completions.d/headcount.fish}
  - {src: dist/completion/zsh, dst: /usr/share/zsh/vendor-completions/_headcount, packager: deb}
  - {src: dist/completion/zsh, dst: /usr/share/zsh/site-functions/_headcount, packager: rpm}
  - {src: LICENSE, dst: /usr/share/doc/headcount/copyright}
scripts:
  postinstall: deploy/package/postinstall.sh
  preremove: deploy/package/preremove.sh
  postremove: deploy/package/postremove.sh
overrides:
  deb: {depends: [passwd]}
  rpm: {depends: [/usr/sbin/useradd]}
