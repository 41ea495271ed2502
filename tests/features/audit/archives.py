"""Pack files into archives and directories, and read them as captures."""

import io
import os
import tarfile

from pathfleet.features.audit.sources import contents

TIME = 1_700_000_000


def tar(files):
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.mtime = TIME
            if isinstance(content, tuple):
                member.type, member.linkname = content
            elif content is None:
                member.type = tarfile.DIRTYPE
            data = content.encode() if isinstance(content, str) else content if isinstance(content, bytes) else b""
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    return packed.getvalue()


def unpack(files, directory):
    directory.mkdir(exist_ok=True)
    for name, content in files.items():
        (place := directory / name).parent.mkdir(parents=True, exist_ok=True)
        if content is None:
            place.mkdir(exist_ok=True)
        elif isinstance(content, tuple):
            place.symlink_to(content[1])
        else:
            place.write_bytes(content.encode() if isinstance(content, str) else content)
            os.utime(place, (TIME, TIME))
    return directory


def below(directory, files):
    return {f"{directory}/{name}": content for name, content in files.items()}


def summary(captures):
    return sorted((each.node, each.is_known) for each in captures)


def read(tmp_path, content):
    (tmp_path / "file").write_bytes(content)
    return [*contents.of_path(tmp_path / "file")]
