import subprocess
import sys
from pathlib import Path


def collected(folder, *options):
    command = [sys.executable, "-m", "pytest", "-p", "tests.shards", "--collect-only", "-q", *options]
    environment = {"PYTHONPATH": str(Path(__file__).parents[1]), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    ran = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=True)
    return [line for line in ran.stdout.splitlines() if "::" in line]


def test_the_shards_together_have_each_test_once(tmp_path):
    for number in range(8):
        (tmp_path / f"test_{number}.py").write_text("def test(): pass")
    first, second = collected(tmp_path, "--shard=1/2"), collected(tmp_path, "--shard=2/2")
    assert sorted(first + second) == [f"test_{number}.py::test" for number in range(8)]
