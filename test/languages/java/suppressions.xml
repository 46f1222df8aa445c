<?xml version="1.0"?>
<!DOCTYPE suppressions PUBLIC "-//Checkstyle//DTD SuppressionFilter Configuration 1.2//EN"
  "https://checkstyle.org/dtds/suppressions_1_2.dtd">
<suppressions>
  <!-- Users copy and read this class, in which one line replaces two dozen imports of the JDK. -->
  <suppress checks="AvoidModuleImport" files="Counters.java" />
</suppressions>
