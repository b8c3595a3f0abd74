# The settings of `make docs`. conf/site/build adds the pages and the navigation.
site_name: quorate
use_directory_urls: false
theme:
  name: material
  font: false  # the site loads nothing from other hosts
  features: [navigation.tabs, navigation.top, search.highlight]
  icon: {logo: material/vector-triangle}
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: indigo, toggle: {icon: material/weather-night, name: Dark}}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: indigo, toggle: {icon: material/weather-sunny, name: Light}}
markdown_extensions:
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  # The anchors are those of GitHub.
  - toc: {permalink: true, slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}}
plugins:
  - search: {separator: '[\s\-.,:()=/]+'}
