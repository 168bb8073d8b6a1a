# build.py adds the pages and the navigation.
site_name: mailraft
use_directory_urls: false  # links also work without a web server
strict: true
theme:
  name: material
  font: false  # web fonts would come from another host
  palette:
    primary: blue grey
extra:
  generator: false
extra_css: [site.css]
markdown_extensions: [attr_list]
