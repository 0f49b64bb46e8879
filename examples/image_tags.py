#!/usr/bin/env python3
"""Reports Deployments whose images have no fixed tag. It changes nothing.

    hark run deployments -A --stream -- python3 image_tags.py

The program keeps running and reads one request per line. It parks a Deployment
with a wrong image until that changes. Answers go to the pipe in HARK_RESULT, and
repeat the id of their request. hark passes on all other output.
"""
import json
import os
import sys


def floating(image):
    """Tells whether an image can be another one tomorrow."""
    if "@" in image:
        return False
    tag = image.rsplit("/", 1)[-1].partition(":")[2]
    return tag in ("", "latest")


def answer(request):
    if request["object"] is None:
        return {}
    if request["key"]["resource"] != "deployments.apps":
        return {"park": "not a Deployment"}
    containers = request["object"]["spec"]["template"]["spec"]["containers"]
    wrong = [c["name"] for c in containers if floating(c.get("image", ""))]
    if wrong:
        return {"park": "no fixed tag: " + ", ".join(wrong)}
    print(len(containers), "images checked", file=sys.stderr)
    return {}


if "HARK_STREAM" not in os.environ:
    print("run this program with --stream", file=sys.stderr)
    sys.exit(100)

with open(os.environ["HARK_RESULT"], "w") as results:
    for line in sys.stdin:
        request = json.loads(line)
        print(json.dumps({"id": request["id"], **answer(request)}), file=results, flush=True)
