"""A pytest plugin that records outcomes and CPU times for `npm test`. test/run/journal.ts defines the file."""

import collections
import contextlib
import json

import psutil
import pytest


def cpu_seconds_of_process_tree():
    """Returns the CPU time of this process and its descendants, whether they still run or have exited."""
    total = 0.0
    for process in [psutil.Process(), *psutil.Process().children(recursive=True)]:
        with contextlib.suppress(psutil.Error):
            times = process.cpu_times()
            total += times.user + times.system + times.children_user + times.children_system
    return total


class Journal:
    """Deselects the tests that have passed, and records each test that ends."""

    def __init__(self, path, is_worker):
        self._path, self._is_worker = path, is_worker
        self._reports = collections.defaultdict(list)

    def _names(self):
        # The last line is empty, or another process is writing it.
        lines = self._path.read_text().split("\n")[:-1] if self._path.exists() else []
        return {json.loads(line)["name"] for line in lines}

    def pytest_collection_modifyitems(self, config, items):
        passed = self._names()
        config.hook.pytest_deselected(items=[item for item in items if f"python/{item.nodeid}" in passed])
        items[:] = [item for item in items if f"python/{item.nodeid}" not in passed]

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self):
        self._cpu_seconds_before = cpu_seconds_of_process_tree()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, call):
        report = yield
        if call.when == "teardown":
            report.cpu_seconds = cpu_seconds_of_process_tree() - self._cpu_seconds_before
        return report

    def pytest_runtest_logreport(self, report):
        self._reports[report.nodeid].append(report)

    def pytest_runtest_logfinish(self, nodeid):
        reports = self._reports.pop(nodeid)
        if self._is_worker:
            return
        outcome = {
            "name": f"python/{nodeid}",
            "passed": int(all(each.passed for each in reports)),
            "skipped": int(any(each.skipped for each in reports)),
            "failures": [str(getattr(each.longrepr, "reprcrash", each.longrepr)) for each in reports if each.failed],
            "cpuSeconds": sum(getattr(each, "cpu_seconds", 0) for each in reports),
        }
        with self._path.open("a") as file:
            file.write(json.dumps(outcome) + "\n")

    def pytest_sessionfinish(self, session):
        if session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.exitstatus = pytest.ExitCode.OK
