"""Print the state of the agent's cluster as a line of JSON, every few seconds. Standard library only.

A command of pathfleet would take too much of an emulated guest's time.
"""

import json
import os
import socket
import time
from contextlib import closing
from http.client import HTTPConnection, HTTPException

PAUSE_SECONDS = int(os.environ.get("MONITOR_PAUSE_SECONDS", "3"))
NO_ANSWER = "no answer"
_FIELDS = ("severity", "id", "title", "settled")


def _get(name):
    with closing(HTTPConnection("agent")) as connection:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(60)
        connection.sock.connect("/run/pathfleet/api.sock")
        connection.request("GET", f"/api2/json/cluster/multipath/{name}")
        response = connection.getresponse()
        if response.status != 200:
            raise HTTPException(response.read())
        return json.load(response)["data"]


def _reading():
    try:
        status, summary = _get("status?problems=1"), _get("summary")
    except (OSError, HTTPException) as error:
        return {"state": NO_ANSWER, "problems": [], "unexamined": [repr(error)]}
    problems = [{key: problem[key] for key in _FIELDS} for problem in status["problems"]]
    return {"state": summary["state"], "problems": problems, "unexamined": status["unexamined"]}


if __name__ == "__main__":
    while True:
        print(json.dumps({**_reading(), "time": time.strftime("%T")}), flush=True)
        time.sleep(PAUSE_SECONDS)
