"""`make soak ONLY=image`: buildah compiles the image from the source tree, as `docker build .` does.
The fresh Debian in BASE_IMAGE_ROOT takes the place of the base image, and this host's micromamba that of its image.
So no registry is needed."""

import json
import os
import re
import shutil

from deployment.packages import PackageTest, read
from harness import SOURCE, main


class Image(PackageTest):
    def test_the_containerfile_compiles_an_image_that_serves(self):
        buildah = self.buildah()
        for pattern, *files in (
            (r"(?m)^FROM (\S+)", os.environ["BASE_IMAGE_ROOT"], "/"),
            (r"--from=(\S+micromamba\S+)", os.path.realpath(shutil.which("micromamba")), "/bin/micromamba"),
        ):
            base = self.must(*buildah, "from", "scratch").strip()
            self.must(*buildah, "add", base, *files, timeout=900)
            self.must(*buildah, "commit", "--rm", base, re.search(pattern, read(SOURCE, "Dockerfile"))[1])
        options = ["--isolation=chroot", "--format=docker", "--pull-never"]
        self.must(*buildah, "build", *options, "-t", "quorate", SOURCE, timeout=3 * 3600)

        image = json.loads(self.must(*buildah, "inspect", "quorate"))["Docker"]["config"]
        root = self.check_image_serves("quorate", image)
        commit = self.must("git", "-C", SOURCE, "rev-parse", "--short=12", "HEAD").strip()
        self.assertIn(commit, self.must("chroot", root, "/usr/bin/quorate", "version"))
        self.assertEqual(os.listdir(f"{root}/usr/bin"), ["quorate"])


if __name__ == "__main__":
    main()
