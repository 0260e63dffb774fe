#!/usr/bin/env bash
# Builds the files of a release: release.sh DIRECTORY OS/ARCH…
#
# VERSION is such as 1.2.3 or 1.2.3-rc.1; by default it is the commit's tag vVERSION, else made of its time and id. GO,
# HELM and NFPM name these programs. It also needs git and GNU's tar and coreutils.
#
# The same commit, version and Go give the same bytes anywhere: every time is the commit's, and no owner, mode or path
# is the machine's.
set -euo pipefail
umask 022
export LC_ALL=C TZ=UTC CGO_ENABLED=0 GOAMD64=v1 GOARM64=v8.0 GOFLAGS="-mod=readonly -buildvcs=false -trimpath"
unset GOOS GOARCH GOEXPERIMENT GZIP TAR_OPTIONS
GO=${GO:-go} HELM=${HELM:-helm} NFPM=${NFPM:-nfpm}

fail() {
  echo "release.sh: $*" >&2
  exit 2
}

default_version() {
  local tag release
  if [[ $revision != *-dirty ]] && tag=$(git describe --exact-match --tags --match 'v[0-9]*' 2>/dev/null); then
    echo "${tag#v}"
  else
    release=$(sed -n 's/^const Release = "\(.*\)"$/\1/p' internal/buildinfo/buildinfo.go)
    echo "$release.0-$(date --date "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).g${revision:0:12}"
  fi
}

# build OS ARCH FILE
build() {
  local info=github.com/firnlog/firn/internal/buildinfo
  GOOS=$1 GOARCH=$2 "$GO" build -o "$3" \
    -ldflags "-s -w -X $info.releaseVersion=v$VERSION -X $info.releaseRevision=$revision" ./cmd/firn
}

# licenses OS ARCH prints those of Go and of each module that is in the binary.
licenses() {
  local module dir file
  {
    echo "Go $("$GO" env GOROOT)"
    GOOS=$1 GOARCH=$2 "$GO" list -deps \
      -f '{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}' ./cmd/firn
  } | sort -u | while read -r module dir; do
    for file in "$dir"/{LICEN[CS]E,COPYING,UNLICENSE,NOTICE,[Ll]icen[cs]e}{,.txt,.md}; do
      if [[ -f $file ]]; then printf '==== %s: %s\n\n%s\n\n' "$module" "${file##*/}" "$(<"$file")"; fi
    done
  done
}

# pack OS ARCH makes the archive, and for Linux the packages.
pack() {
  local name=firn_${VERSION}_$1_$2 format
  local files=$work/$name
  echo "$name"
  mkdir "$files"
  build "$1" "$2" "$files/firn"
  licenses "$1" "$2" >"$files/THIRD-PARTY-LICENSES"
  cp -r LICENSE README.md "$work/completions" "$files"
  chmod -R u=rwX,go=rX "$files"
  tar --create --directory "$work" --format ustar --sort name --mtime "@$SOURCE_DATE_EPOCH" \
    --owner 0 --group 0 --numeric-owner "$name" | gzip --no-name >"$out/$name.tar.gz"
  if [[ $1 == linux ]]; then
    for format in deb rpm; do
      (cd packaging/linux && ARCH=$2 FILES=$files "$NFPM" package --target "$out/$name.$format" >/dev/null)
    done
  fi
}

(($# >= 2)) || fail "usage: release.sh DIRECTORY OS/ARCH…"
out=$(realpath -m "$1")
shift
for target in "$@"; do
  [[ $target =~ ^(linux|darwin)/(amd64|arm64)$ ]] || fail "$target is no target: give linux or darwin, /, amd64 or arm64"
done
[[ ! -e $out || -z $(ls -A "$out") ]] || fail "$out is not empty: name a new folder"

cd "$(dirname "$0")/.."
revision=$(git rev-parse HEAD)
[[ -z $(git status --porcelain) ]] || revision+=-dirty
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
VERSION=${VERSION:-$(default_version)}
VERSION=${VERSION#v}
export SOURCE_DATE_EPOCH VERSION
number='(0|[1-9][0-9]*)'
[[ $VERSION =~ ^$number\.$number\.$number(-[0-9A-Za-z]+(\.[0-9A-Za-z]+)*)?$ ]] ||
  fail "$VERSION is no version: give one such as 1.2.3 or 1.2.3-rc.1"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out" "$work/completions"

build "$("$GO" env GOHOSTOS)" "$("$GO" env GOHOSTARCH)" "$work/firn"
for shell in bash zsh fish; do "$work/firn" completion $shell >"$work/completions/firn.$shell"; done
for target in "$@"; do pack "${target%/*}" "${target#*/}"; done
"$HELM" package packaging/chart/firn --version "$VERSION" --app-version "$VERSION" --destination "$out" >/dev/null
(cd "$out" && sha256sum firn* >SHA256SUMS)
echo "firn $VERSION is in $out"
