#!/bin/sh
# Stands in for kubectl. It leaves its arguments and input in a folder, and names that to the test through the FIFO in
# LOCAL_KUBERNETES. The scripts make hundreds of calls, for which Node.js would start too slowly.
call=$(mktemp -d "$LOCAL_KUBERNETES.XXXXXX")
printf '%s\0' "$@" > "$call/args"
case " $* " in *' --stdin '* | *' --filename - '*) cat ;; esac > "$call/input"
mkfifo "$call/code"
exec 3<> "$call/code"
echo "$call" > "$LOCAL_KUBERNETES"
read -r code <&3
cat "$call/text"
cat "$call/errors" >&2
exit "$code"
