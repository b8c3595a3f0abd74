"""docker-compose accepts conf/compose/compose.yaml, and its parts fit together. compose_soak.py runs it."""

import json
import os

import yaml

from deployment.packages import PackageTest, read
from harness import SOURCE, docker_compose, main, slow


class File(PackageTest):
    @slow
    def test_the_file_has_this_version_and_only_local_ports_and_grafana_finds_its_files(self):
        command = docker_compose(), "-f", f"{SOURCE}/conf/compose/compose.yaml", "config", "--format", "json"
        services = json.loads(self.must(*command, env={"HOME": self.folder}))["services"]
        self.assertEqual(services["quorate-1"]["image"], f"quorate:{self.version()}")
        self.assertEqual({port["host_ip"] for one in services.values() for port in one.get("ports", ())}, {"127.0.0.1"})

        grafana = services["grafana"]
        files = {one["target"]: read(one["source"]) for one in grafana["volumes"] if one["type"] == "bind"}
        (source,) = yaml.safe_load(files["/etc/grafana/provisioning/datasources/quorate.yml"])["datasources"]
        self.assertEqual(source["url"], f"http://prometheus:{services['prometheus']['ports'][0]['target']}")
        (provider,) = yaml.safe_load(files["/etc/grafana/provisioning/dashboards/quorate.yml"])["providers"]
        home = grafana["environment"]["GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH"]
        self.assertEqual(
            (os.path.dirname(home), json.loads(files[home])["uid"]), (provider["options"]["path"], "quorate")
        )


if __name__ == "__main__":
    main()
