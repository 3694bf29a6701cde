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
      - A first look: repository/README.md
      - Tutorial: TUTORIAL.md
  - Guides:
      - School staff:
          - The school office: guides/STAFF.md
          - A lost key: guides/LOST.md
      - Families:
          - Your child's portfolio: guides/FAMILY.md
      - Operators:
          - Running a node: guides/OPERATOR.md
          - Your own kinds of records: guides/OWN_KINDS.md
          - When something has happened: guides/RECOVERY.md
          - PostgreSQL: guides/POSTGRESQL.md
          - Containers: repository/docker/README.md
      - Auditors:
          - Verifying a ledger: guides/AUDITOR.md
      - Programmers:
          - Python, commands and HTTP: guides/API.md
          - A nightly feed: guides/FEED.md
      - Contributors:
          - Changing the code: CONTRIBUTING.md
          - The simulator: reference/SIMULATOR.md
          - Reporting a weakness: SECURITY.md
  - По-русски:
      - Школе:
          - Работа в браузере: ru/STAFF.md
          - Потерянный ключ: ru/LOST.md
          - Выгрузка из журнала: ru/FEED.md
      - Семье:
          - Портфолио ребёнка: ru/FAMILY.md
      - Оператору:
          - Работа узла: ru/OPERATOR.md
          - Если что-то случилось: ru/RECOVERY.md
          - PostgreSQL: ru/POSTGRESQL.md
      - Справочник:
          - Команды: ru/COMMANDS.md
          - Виды записей и правила: ru/KINDS.md
  - Reference:
      - Commands: reference/COMMANDS.md
      - Python: reference/REFERENCE.md
      - HTTP: reference/HTTP_REFERENCE.md
      - Kinds of record and rules: reference/KINDS.md
      - Limits of input: reference/LIMITS.md
      - Formats: reference/FORMAT.md
      - Protocol: reference/PROTOCOL.md
      - All known gaps: reference/THREAT_LIST.md
      - What is stable: STABILITY.md
  - Explanations:
      - Why a record can be believed: DESIGN.md
      - Threats: THREATS.md
      - Promises to families: reference/PROMISES.md
      - Architecture: ARCHITECTURE.md
      - Decisions: adr/index.md
      - Performance: reference/PERFORMANCE.md
      - Scale: reference/SCALE.md
  - Changelog: repository/CHANGELOG.md
