#!/bin/bash
# Prints the bill of materials of the programs, with versions and licences, as SPDX 2.3:
#   deploy/release/spdx.sh ARCH=BUILD...    deploy/release/spdx.sh amd64=build arm64=build/arm64
# The libraries are taken from the linker's map files, the licences from Debian's copyright files.
set -euo pipefail

here=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$here"

# Prints the licence that applies to most files, from a copyright file in Debian's format.
main_license() { # FILE
    awk '/^Files:[ \t]*\*[ \t]*$/ { here = 1 }
        here && sub(/^License:[ \t]*/, "") { print; exit }' "$1"
}

# Prints a line of JSON for a library or for a third-party program.
part() { # ARCH RELATION FILE
    deploy/release/origin.sh "$3" >"$work/origin"
    local source version
    read -r source version <"$work/origin"
    sed 1d "$work/origin" >"$work/copyright"
    [[ -s $work/copyright ]] || {
        echo "spdx: no copyright file for $source was found on this machine" >&2
        exit 1
    }
    jq -nc --arg arch "$1" --arg relation "$2" --arg name "$source" \
        --arg version "$version" --arg license "$(main_license "$work/copyright")" \
        --rawfile copyright "$work/copyright" '$ARGS.named'
}

for pair; do
    arch=${pair%%=*} build=${pair#*=}
    deploy/release/linked.sh "$build" >"$work/libraries"
    while read -r library; do
        part "$arch" STATIC_LINK "$library"
    done <"$work/libraries"
    busybox=$build/deps/bin/busybox
    [[ -f $busybox ]] || busybox=/bin/busybox
    part "$arch" CONTAINS "$busybox"
done >"$work/parts"

jq -s --arg version "$(<VERSION)" --argjson epoch "$(deploy/release/epoch.sh)" '
    # Maps the names of licences in Debian to those of SPDX. For any other licence the text is
    # included.
    {"expat": "MIT", "apache-2.0": "Apache-2.0", "bsd-2-clause": "BSD-2-Clause",
     "bsd-3-clause": "BSD-3-Clause", "zlib": "Zlib", "curl": "curl",
     "openldap-2.8": "OLDAP-2.8", "lgpl-2.1+": "LGPL-2.1-or-later"} as $known |
    def plain: gsub("[^A-Za-z0-9.]+"; "-");
    def id: "SPDXRef-\(.name)-\(.version)" | plain;
    def reference: "LicenseRef-\(.name)-\(.version)" | plain;
    def terms: $known[.license | ascii_downcase] // reference;
    def ours: "SPDXRef-cofre-\(.)";
    unique_by([.name, .version]) as $packages |
    (map(.arch) | unique) as $machines |
    {spdxVersion: "SPDX-2.3", dataLicense: "CC0-1.0", SPDXID: "SPDXRef-DOCUMENT",
     name: "cofre-\($version)",
     documentNamespace: "https://spdx.org/spdxdocs/cofre-\($version)-\($epoch)",
     creationInfo: {created: ($epoch | todate), creators: ["Tool: cofre-deploy-spdx"]},
     packages: (($machines | map(
        {SPDXID: ours, name: "cofre", versionInfo: $version, description: "for \(.)",
         downloadLocation: "NOASSERTION", filesAnalyzed: false,
         licenseConcluded: "Apache-2.0", licenseDeclared: "Apache-2.0",
         copyrightText: "NOASSERTION"})) + ($packages | map(
        {SPDXID: id, name, versionInfo: .version, supplier: "Organization: Debian",
         downloadLocation: "NOASSERTION", filesAnalyzed: false,
         licenseConcluded: "NOASSERTION", licenseDeclared: terms,
         copyrightText: "NOASSERTION",
         externalRefs: [{referenceCategory: "PACKAGE-MANAGER", referenceType: "purl",
            referenceLocator: "pkg:deb/debian/\(.name)@\(.version | @uri)?arch=source"}]}
        + if terms == reference then {} else {attributionTexts: [.copyright]} end))),
     hasExtractedLicensingInfos: ($packages | map(select(terms == reference) |
        {licenseId: reference, name: "\(.name) in Debian", extractedText: .copyright})),
     relationships: (($machines | map({spdxElementId: "SPDXRef-DOCUMENT",
        relationshipType: "DESCRIBES", relatedSpdxElement: ours})) +
        (map({spdxElementId: (.arch | ours), relationshipType: .relation,
            relatedSpdxElement: id}) | unique))}' "$work/parts"
