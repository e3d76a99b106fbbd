#!/bin/sh
# Prepares the release of an SDK. The workflow Publish uploads the results. See docs/release.md.
#
#   sh scripts/release/sdks.sh python DIR   writes the wheel and the source archive
#   sh scripts/release/sdks.sh java DIR     writes a Maven repository, signed with the key in MAVEN_GPG_KEY
#   sh scripts/release/sdks.sh go REMOTE    pushes the tag by which Go finds the module
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
version=$(sed -n 's/^  "version": "\(.*\)",$/\1/p' "$root/package.json")

# The builds run in a copy of the tracked files, so that nothing stale or private gets into an artifact. The copy's
# metadata gets the address of the repository that publishes it.
copy_sources() {
  url="${GITHUB_SERVER_URL:?}/${GITHUB_REPOSITORY:?}"
  copy=$(mktemp -d)
  trap 'rm -rf "$copy"' EXIT
  (cd "$root" && git ls-files -z -- "$@" | tar -c --null -T -) | tar -x -C "$copy"
  mkdir -p "$destination"
  destination=$(cd "$destination" && pwd)
}

destination=${2:-}
case "$#:${1:-}" in
  2:python)
    copy_sources clients/python
    cat >>"$copy/clients/python/pyproject.toml" <<END

[project.urls]
Documentation = "$url/blob/v$version/docs/sdks/python.md"
Source = "$url"
Changelog = "$url/blob/v$version/clients/python/CHANGELOG.md"
Issues = "$url/issues"
END
    python3 -m venv "$copy/tools"
    "$copy/tools/bin/pip" install --quiet --disable-pip-version-check build twine
    "$copy/tools/bin/python" -m build --outdir "$destination" "$copy/clients/python"
    "$copy/tools/bin/twine" check --strict "$destination"/*
    ;;
  2:java)
    : "${MAVEN_GPG_KEY:?must hold the armored private key that signs the artifacts}"
    copy_sources LICENSE clients/java packages/norikv-protocol/proto
    authors="<developers><developer><name>The NoriKV authors</name><url>$url</url></developer></developers>"
    scm="<scm><url>$url</url><connection>scm:git:$url.git</connection><tag>v$version</tag></scm>"
    sed "s|^  <licenses>|  <url>$url</url>$authors$scm<licenses>|" "$root/clients/java/pom.xml" >"$copy/clients/java/pom.xml"
    mvn -B -q -f "$copy/clients/java" -Prelease -Dmaven.test.skip -Dmaven.install.skip \
      "-DaltDeploymentRepository=release::file:$destination" deploy
    # Maven Central keeps its own list of versions, and refuses a bundle that has one.
    find "$destination" -name 'maven-metadata.xml*' -delete
    ;;
  2:go)
    git -C "$root" push "$destination" "HEAD:refs/tags/clients/go/v$version"
    ;;
  *)
    echo 'Usage: sh scripts/release/sdks.sh python DIR | java DIR | go REMOTE' >&2
    exit 2
    ;;
esac
