# The documentation site: `make docs`.
site_name: pledger
site_description: An append-only, distributed, tamper-evident record of pupils' achievements
strict: true
use_directory_urls: false
hooks: [tools/site/hooks.py]

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
not_in_nav: |
  /adr/
  /repository/

theme:
  name: material
  font: false
  logo: logo.svg
  favicon: logo.svg
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: custom, accent: custom}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: custom, accent: custom}
  features: [navigation.tabs, navigation.sections, navigation.footer, content.code.copy, search.highlight]
extra_css: [site.css]
extra:
  generator: false

plugins:
  - search:
      lang: [en, ru]

markdown_extensions:
  - sane_lists
  - pymdownx.escapeall
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

nav:
  - Start:
      - What pledger is: index.md
      - Concepts: CONCEPTS.md
      - Installing and first commands: repository/README.md
      - Tutorial: TUTORIAL.md
  - Guides:
      - School staff:
          - The school office: STAFF.md
          - A lost key: LOST.md
      - Families:
          - Your child's portfolio: FAMILY.md
      - Operators:
          - Running a node: OPERATOR.md
          - Your own kinds of records: OWN_KINDS.md
          - Forks and stolen keys: ERAS.md
          - PostgreSQL: POSTGRESQL.md
          - Containers: repository/docker/README.md
      - Auditors:
          - Verifying a ledger: AUDITOR.md
      - Programmers:
          - Python, commands and HTTP: API.md
          - A nightly feed: FEED.md
      - Contributors:
          - Changing the code: CONTRIBUTING.md
          - The simulator: SIMULATOR.md
          - Reporting a weakness: SECURITY.md
  - По-русски:
      - Школе:
          - Работа в браузере: STAFF.ru.md
          - Потерянный ключ: LOST.ru.md
          - Выгрузка из журнала: FEED.ru.md
      - Семье:
          - Портфолио ребёнка: FAMILY.ru.md
      - Оператору:
          - Работа узла: OPERATOR.ru.md
          - Раздвоения и украденные ключи: ERAS.ru.md
          - PostgreSQL: POSTGRESQL.ru.md
      - Справочник:
          - Команды: COMMANDS.ru.md
          - Виды записей и правила: KINDS.ru.md
  - Reference:
      - Commands: COMMANDS.md
      - Python: REFERENCE.md
      - HTTP: HTTP_REFERENCE.md
      - Kinds of record and rules: KINDS.md
      - Formats: FORMAT.md
      - Protocol: PROTOCOL.md
      - What is stable: STABILITY.md
  - Explanations:
      - Why a record can be believed: DESIGN.md
      - Threats: THREATS.md
      - Promises to families: PROMISES.md
      - Architecture: ARCHITECTURE.md
      - Decisions: adr/index.md
      - Performance: PERFORMANCE.md
      - Scale: SCALE.md
  - Changelog: repository/CHANGELOG.md
