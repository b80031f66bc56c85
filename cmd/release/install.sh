#!/bin/sh
# Installs Skein's command line for this user, on Linux, macOS, or Windows with Git's shell.
#
#	sh install.sh PLACE [KEY]
#
# PLACE is the directory or the URL of a release. With KEY, the file of the releaser's public SSH key, the release must be signed by it.
# INSTALL_DIR is where skein goes: by default /usr/local/bin if you may write there, and else ~/.local/bin.
set -eu
fail() {
	echo "install.sh: $*" >&2
	exit 1
}
[ $# = 1 ] || [ $# = 2 ] || fail "name the directory or the URL of a release: sh install.sh PLACE [KEY]"
place=${1%/}

case $(uname -m) in
x86_64 | amd64) arch=amd64 ;;
aarch64 | arm64) arch=arm64 ;;
*) fail "there is no skein for the processor $(uname -m)" ;;
esac
suffix=
case $(uname -s) in
Linux) kind=$arch ;;
Darwin) kind=darwin_$arch ;;
MINGW* | MSYS* | CYGWIN*) kind=windows_$arch suffix=.exe ;;
*) fail "there is no skein for the system $(uname -s)" ;;
esac

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
case $place in
http://* | https://*)
	get() {
		if command -v curl >/dev/null; then
			curl -fsSL -D "$work/headers" -o "$work/$1" "$place/$1"
		else
			wget -qS -O "$work/$1" "$place/$1" 2>"$work/headers"
		fi
	}
	;;
*)
	place=$(cd "$place" && if [ -n "$suffix" ]; then cygpath -m "$PWD"; else pwd; fi) || fail "$1 is neither a directory nor a URL"
	get() { cp "$place/$1" "$work/$1"; }
	;;
esac

get SHA256SUMS || fail "$place has no release"
if [ $# = 2 ]; then
	get SHA256SUMS.sig || fail "the release is not signed"
	echo "releaser $(cat "$2")" >"$work/signers"
	ssh-keygen -Y verify -n skein-release -I releaser -f "$work/signers" -s "$work/SHA256SUMS.sig" <"$work/SHA256SUMS" >/dev/null ||
		fail "the release is not signed by the key in $2: nothing was installed"
elif [ "${place#http://}" != "$place" ] || grep -qsi '^ *location: *http://' "$work/headers"; then
	# All other files are checked against SHA256SUMS, so only its way here matters.
	echo "WARNING: the release comes over plain HTTP, which others on the network can alter. Use HTTPS, or check its signature: sh install.sh PLACE KEY" >&2
fi
name=$(sed -n "s/^[0-9a-f]*  \(skein_[0-9A-Za-z.-]*_$kind$suffix\)\$/\1/p" "$work/SHA256SUMS")
[ -n "$name" ] || fail "the release has no skein for $kind"
for file in "$name" release.json; do
	get "$file" || fail "cannot get $place/$file"
	sum=$(if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi <"$work/$file")
	grep -qxF "${sum%% *}  $file" "$work/SHA256SUMS" || fail "$place/$file has the wrong checksum: nothing was installed"
done

if [ -w /usr/local/bin ] && [ -z "$suffix" ]; then dir=/usr/local/bin; else dir=$HOME/.local/bin; fi
dir=${INSTALL_DIR:-$dir}
mkdir -p "$dir"
cp "$work/$name" "$dir/.skein.new"
chmod 755 "$dir/.skein.new"
mv "$dir/.skein.new" "$dir/skein$suffix"

# "skein machine add" gets the packages from the same place, and checks them by this manifest.
kept=${DOCKER_CONFIG:-$HOME/.docker}/skein/release
mkdir -p "$kept"
rm -f "$kept"/skein_*
cp "$work/release.json" "$kept"
echo "$place" >"$kept/place"

echo "Installed $("$dir/skein$suffix" --version) in $dir."
case :$PATH: in
*:"$dir":*) ;;
*) echo "That is not in your PATH: export PATH=\"$dir:\$PATH\"" ;;
esac
echo "Next: skein machine add root@HOST..."
