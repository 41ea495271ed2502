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

# All modules have moved since 0.7, whose services load some only when they need them, for example in an outage.
has_modules_of_0_7() {
    [ -e /usr/lib/pathfleet/pathfleet/core/_store/wire.py ]
}

# Until their restart, these services find them as bytecode in their old places. Later releases never look there.
# The Debian package has these folders, so that dpkg does not warn of each, and the programs that deliver alerts.
keep_modules_of_running_agent() {
    has_modules_of_0_7 || return 0
    (umask 022 && "$python" -I -m compileall -q -b -j 0 -x /pathfleet/lab/ /usr/lib/pathfleet/pathfleet) || true
}

# No package manager knows these files.
remove_bytecode() {
    find /usr/lib/pathfleet \( -name __pycache__ -o -name '*.pyc' \) -prune -exec rm -rf {} +
}

# Up to release 0.3, a member of etcd got no drop-in that starts it again. This does not restart etcd.
keep_etcd_up() {
    [ -e /etc/pathfleet/etcd/node.json ] || return 0
    PYTHONPATH=/usr/lib/pathfleet "$python" -Ps -c 'from pathfleet.features.etcd_setup.etcd_service import EtcdService
EtcdService().keep_up()' || echo 'Run `pathfleet cluster settings`, so that etcd starts again after an error.'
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
