# The .deb and the .rpm. release.sh runs nfpm in this directory and sets the variables; FILES is the archive's content.
name: firn
version: ${VERSION}
arch: ${ARCH}
platform: linux
section: database
priority: optional
maintainer: The firn project
license: Apache-2.0
description: |-
  Kafka-compatible log service with tiered storage
  The broker with its systemd unit, and the command-line client.
recommends: [ca-certificates]
contents:
  - {src: "${FILES}/firn", dst: /usr/bin/firn, expand: true, file_info: {mode: 0755}}
  - {src: firn.service, dst: /usr/lib/systemd/system/firn.service, file_info: {mode: 0644}}
  - {dst: /etc/firn, type: dir, file_info: {mode: 0750, group: firn}}
  - src: server.properties
    dst: /etc/firn/server.properties
    type: config|noreplace
    file_info: {mode: 0640, group: firn}
  - {src: environment, dst: /etc/firn/environment, type: config|noreplace, file_info: {mode: 0600}}
  - {src: "${FILES}/completions/firn.bash", dst: /usr/share/bash-completion/completions/firn, expand: true}
  - {dst: /usr/share/doc/firn, type: dir}
  - {src: "${FILES}/LICENSE", dst: /usr/share/doc/firn/copyright, expand: true}
  - {src: "${FILES}/THIRD-PARTY-LICENSES", dst: /usr/share/doc/firn/THIRD-PARTY-LICENSES, expand: true}
scripts:
  preinstall: preinstall.sh
  postinstall: postinstall.sh
  preremove: preremove.sh
  postremove: postremove.sh
deb:
  predepends: [passwd]
rpm:
  # The default is the machine's name, which would make the build irreproducible.
  buildhost: localhost
overrides:
  rpm:
    depends: [/bin/sh, /usr/sbin/useradd]
