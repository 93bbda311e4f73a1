"""Checks and runs ONNX files for onnx.test.ts. It answers each line of JSON with another."""

import base64
import contextlib
import io
import json
import runpy
import sys
import traceback
from pathlib import Path
from typing import Any

import numpy as np
import onnx
import onnxruntime as ort

ERRORS_ONLY = 3


def array_of(feed: dict[str, Any]) -> np.ndarray:
    if feed["type"] == "string":
        return np.array(feed["data"], object).reshape(feed["dims"])
    return np.frombuffer(base64.b64decode(feed["data"]), feed["type"]).reshape(feed["dims"])


def session_of(file: str, config: dict[str, str], optimized: str = "") -> ort.InferenceSession:
    options = ort.SessionOptions()
    options.intra_op_num_threads = 1
    options.log_severity_level = ERRORS_ONLY
    options.optimized_model_filepath = optimized
    for key, value in config.items():
        options.add_session_config_entry(key, value)
    return ort.InferenceSession(file, options)


def run(file: str, feeds: dict[str, Any]) -> dict[str, Any]:
    """Checks a file, and runs it with the default options."""
    onnx.checker.check_model(file, full_check=True)
    session = session_of(file, {})
    results = session.run(None, {name: array_of(feed) for name, feed in feeds.items()})
    return {
        output.name: {"dims": result.shape, "data": result.ravel().tolist()}
        for output, result in zip(session.get_outputs(), results)
    }


def describe(file: str, config: dict[str, str]) -> dict[str, Any]:
    """Returns what a file holds, and the operators that remain for each run after ONNX Runtime has optimized it."""
    model = onnx.load(file)
    optimized = f"{file}.optimized.onnx"
    session = session_of(file, config, optimized)
    return {
        "inputs": {each.name: each.shape for each in session.get_inputs()},
        "metadata": session.get_modelmeta().custom_metadata_map,
        "types": {each.name: onnx.TensorProto.DataType.Name(each.data_type) for each in model.graph.initializer},
        "operators": [node.op_type for node in model.graph.node],
        "remaining": sorted(node.op_type for node in onnx.load(optimized).graph.node),
    }


def script(file: str) -> str:
    """Runs a script in its folder, and returns what it prints."""
    with contextlib.chdir(Path(file).parent), contextlib.redirect_stdout(io.StringIO()) as printed:
        runpy.run_path(file)
    return printed.getvalue()


for line in sys.stdin:
    name, *arguments = json.loads(line)
    try:
        answer = json.dumps({"result": globals()[name](*arguments)}, allow_nan=False)
    except Exception:
        answer = json.dumps({"error": traceback.format_exc()})
    print(answer, flush=True)
