# tools/build_rpm.py fills in the values, and appends the scripts of this directory.

# The tree is complete: nothing is stripped, compiled or rewritten.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
# Formats that rpm 4.14 of SLES 15 reads, and that FIPS mode allows.
%global _binary_payload w6.xzdio
%global _binary_filedigest_algorithm 8
# Equal sources give equal packages.
%global _buildhost localhost
%global source_date_epoch_from_changelog 0
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: pathfleet
Version: $version
Release: 1
Summary: $summary
License: AGPL-3.0-or-later
Packager: $maintainer
AutoReqProv: no
# The names with a dot are those of RHEL, and the others those of SLES.
Requires: (python3.12 or python313 or python311 or python3.11)
Requires: glibc >= 2.28, openssl, systemd, findutils
Requires(post): systemd, /usr/bin/systemd-sysusers
Requires(preun): systemd, findutils
Suggests: (device-mapper-multipath or multipath-tools), lvm2

%description
$description

%install
cp -a '$root/.' '%{buildroot}'

%files
%dir /etc/pathfleet
%config(noreplace) /etc/pathfleet/pathfleet.toml
/usr/bin/pathfleet
/usr/lib/pathfleet
/usr/lib/systemd/system/*
/usr/lib/systemd/system-preset/98-pathfleet.preset
/usr/lib/sysusers.d/*
/usr/libexec/pathfleet
/usr/share/bash-completion/completions/*
/usr/share/fish/vendor_completions.d/*
/usr/share/zsh/site-functions/*
/usr/share/pathfleet
%doc /usr/share/doc/pathfleet
%doc /usr/share/man/man1/*
%license /usr/share/licenses/pathfleet
