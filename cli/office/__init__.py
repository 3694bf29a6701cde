"""The school office: pages in the browser, served to this computer only."""
