# The steps that all packages share. The build puts them, and the path of $python, in place of the line #STEPS#.

# The agent first: the executor uses its report to check a new configuration, and writes its last one to pmxcfs.
units='pathfleet-agent.service pathfleet-executor.service'

systemd_runs() {
    [ -d /run/systemd/system ]
}

reload_systemd() {
    ! systemd_runs || systemctl --system daemon-reload
}

create_user() {
    systemd-sysusers pathfleet.conf
}

# The services cannot write bytecode, and without it each start compiles their modules. Root's commands write it.
compile_services() {
    for service in agent executor; do
        /usr/bin/pathfleet "$service" --help >/dev/null
    done
}

# The rest is for alerts and for other commands, so the services do not wait for it.
compile_the_rest() {
    "$python" -I -m compileall -q -j 0 /usr/lib/pathfleet
}

# A service loads some modules only when it needs them, for example in an outage, and those of another release would
# not fit. So each running service gets a copy of its release, which only it sees, and which ends with its restart.
keep_release_of_running_services() {
    systemd_runs || return 0
    for unit in $units; do
        pid=$(systemctl show --value --property MainPID "$unit") || continue
        has_own_mounts "$pid" || continue
        mount_copy_of_release "$pid" ||
            echo "$unit can fail until this upgrade restarts it, because it has no copy of its modules."
    done
}

# ProtectSystem gives a service its own mounts. Without them, a copy would hide the files from the package manager.
has_own_mounts() {
    mounts=$(readlink "/proc/$1/ns/mnt") || return 1
    [ "$mounts" != "$(readlink /proc/1/ns/mnt)" ] && [ "$mounts" != "$(readlink /proc/self/ns/mnt)" ]
}

# The copy is in memory, so no script must remove it. It replaces the files in one step, once it is complete.
mount_copy_of_release() {
    copy=$(mktemp -d /run/pathfleet-release.XXXXXX) || return 1
    status=0
    nsenter --mount --target "$1" sh -ec '
        mount --no-mtab -t tmpfs -o mode=755,nodev,nosuid tmpfs "$1"
        trap "umount --no-mtab $1" EXIT
        cp -a /usr/lib/pathfleet/. "$1"
        mount --no-mtab --bind -o ro "$1" /usr/lib/pathfleet
    ' sh "$copy" || status=$?
    rmdir "$copy"
    return $status
}

# No package manager knows these files.
remove_bytecode() {
    find /usr/lib/pathfleet -name __pycache__ -prune -exec rm -rf {} +
}

# The program and the units of an installation with pip come first in the search paths.
overriding_files() {
    for file in /usr/local/bin/pathfleet /etc/systemd/system/pathfleet-*.service /etc/systemd/system/pathfleet-*.target; do
        [ ! -f "$file" ] || echo "    $file"
    done
}

mention_overriding_files() {
    [ -n "$(overriding_files)" ] || return 0
    echo 'These files override the package:'
    overriding_files
    echo 'If they are from an installation with pip, see /usr/share/doc/pathfleet/reference/upgrades.md to remove it.'
}

# $1 is the command that installs it.
mention_missing_multipathd() {
    command -v multipathd >/dev/null || echo "This node has no multipathd. If it uses a SAN, run: $1"
}

finish_removal() {
    # Commands of root write bytecode, even if the package was never configured.
    rm -rf /usr/lib/pathfleet
    reload_systemd
    if ls /etc/multipath/conf.d/zz-pathfleet-*.conf >/dev/null 2>&1; then
        cat <<'TEXT'
pathfleet is removed, but its multipath configuration stays on this node, because maps depend on it.
Without it, maps can change their names and stop queueing I/O. To remove it, run:
    rm /etc/multipath/conf.d/zz-pathfleet-*.conf && multipathd reconfigure
TEXT
    fi
}

# It can be the last copy of the store, so no package deletes it.
mention_etcd_data() {
    set -- /var/lib/etcd/pathfleet-*
    [ -e "$1" ] || return 0
    echo "etcd's data stays on this node. It has the passwords of notification targets."
    if [ -e /etc/pathfleet/etcd/node.json ]; then
        echo 'After this node has left the etcd cluster, stop etcd and run:'
    else
        echo 'If you no longer need it, run:'
    fi
    echo '    rm -r /var/lib/etcd/pathfleet-*'
}
